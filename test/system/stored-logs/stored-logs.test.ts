import { expect, it } from 'vitest';
import { RELEASES } from '../../support/previous-build.ts';
import { readLog } from './replay.ts';
import { differenceFrom } from './this-build.ts';

it.each(RELEASES)('replays the log of $version to its hashes, steps and rows', ({ version }) => {
  const log = readLog(version);
  expect(log.entries.length).toBeGreaterThan(200);
  expect(differenceFrom(log)).toBeUndefined();
  expect(differenceFrom(readLog(version, 'staged'))).toBeUndefined();
});
