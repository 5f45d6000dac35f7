import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../src/bundle.ts';
import { REVERTS } from '../src/reverts/catalogue.ts';
import { judge } from '../src/reverts/check.ts';
import { REPLAYS } from '../src/reverts/revert.ts';

it('every replay has a revert, and every revert without a test has a replay', () => {
  const named = REVERTS.filter(({ test }) => !test).map(({ name }) => `${name}.json`);
  const files = readdirSync(REPLAYS).filter((file) => file.endsWith('.json'));
  expect(named.sort()).toEqual(files.sort());
});

it('every test that a revert names exists', () => {
  const missing = REVERTS.flatMap(({ test }) => test ?? []).filter(
    ({ file, name }) => !readFileSync(join(ROOT, file), 'utf8').includes(name),
  );
  expect(missing).toEqual([]);
});

it.each([
  [['Progress: stuck'], [], true, 'Progress: stuck'],
  [[], [], false, 'PASSES WITHOUT ITS FIX'],
  [['TypeError\n at Progress'], [], false, 'FAILS FOR ANOTHER REASON: TypeError'],
  [['Progress: stuck'], ['OneHolder'], false, 'FAILS WITH ITS FIX: OneHolder'],
])('judges the errors %j without a fix and %j with it', async (reverted, fixed, isCaught, text) => {
  const revert = { name: 'stuck', title: '', edits: [], failure: /Progress/ };
  const verdict = await judge(revert, async (mutant) => (mutant ? reverted : fixed));
  expect(verdict).toEqual({ isCaught, text });
});
