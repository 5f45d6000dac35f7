import { expect, it } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import { ARCHIVE_SEEDS_FROM, LASTING_FAULTS_FROM } from '../src/archive/run.ts';
import { simulate } from '../src/simulate.ts';

it('what members call safe can be restored, whatever the target does', async () => {
  let claims = 0;
  for (let at = 0; at < (isLong ? 100 : 5); at++) {
    for (const first of [ARCHIVE_SEEDS_FROM, LASTING_FAULTS_FROM]) {
      const { seed, violation, counts } = await simulate({ seed: first + at });
      expect(violation, `seed ${seed}`).toBeUndefined();
      claims += counts.get('claims of safety')!;
    }
  }
  expect(claims).toBeGreaterThan(500);
});

it('a run of the archive replays exactly', async () => {
  const digest = async () => (await simulate({ seed: ARCHIVE_SEEDS_FROM })).digest;
  expect(await digest()).toBe(await digest());
});
