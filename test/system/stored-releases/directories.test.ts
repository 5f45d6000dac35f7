// The quick part of stored-releases.test.ts.
import { it } from 'vitest';
import { RELEASES } from '../../support/previous-build.ts';
import { expectRollback, expectWhole, golden, openDirectory } from './whole.ts';

/** The first, the one whose journals have the tracked changes, and the latest. */
const CHOSEN = [RELEASES[0], RELEASES[6], RELEASES.at(-1)!];

it.each(CHOSEN)('the data directory of $version opens whole', async (release) => {
  const [member] = (await openDirectory(release)).members;
  await expectWhole(member, golden(`${release.version}.data.json`), release.featureLevel);
  if (release.featureLevel >= 7) await expectRollback(member);
});
