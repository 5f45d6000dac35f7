import { expect, it } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import {
  CALLER_SEEDS_FROM,
  COMEBACK_SEEDS_FROM,
  CUT_OFF_SEEDS_FROM,
  JAM_SEEDS_FROM,
  runCallers,
  STRANDED_SEEDS_FROM,
} from '../src/callers/run.ts';

const SEEDS = Array.from({ length: isLong ? 150 : 3 }, (_, at) => CALLER_SEEDS_FROM + at);

const REGRESSIONS = [
  40_000_076, // A leader restarts at once.
  40_001_490, // A clean-up is submitted as a new incarnation begins.
  40_004_918, // The scheduler holds a wait.
  40_020_971, // A job is pushed while the leader is dead and still connected.
  40_108_701, // A snapshot hides a waiter.
  40_610_550, // A cut-off member cannot renew a session, and must disconnect its holder.
  1_798_675_245, // A member with a fast clock gets a release 10 ms after its thaw.
  1_798_677_573, // A caller waits out a freeze, and leaves just before its grant.
  1_798_731_609, // A follower's pre-vote is ignored, and the restarted leader could win.
];

it.each([...SEEDS, CUT_OFF_SEEDS_FROM, JAM_SEEDS_FROM, ...REGRESSIONS])(
  'callers believe nothing wrong in seed %i',
  (seed) => {
    const { violation, struck } = runCallers({ seed });
    expect(violation).toBeUndefined();
    expect(struck.size).toBeGreaterThan(0);
  },
);

it.each([0, 2])('callers that wait for a restarted majority get no error, run %i', (at) => {
  const { violation, counts } = runCallers({ seed: COMEBACK_SEEDS_FROM + at });
  expect(violation).toBeUndefined();
  expect(counts.get('patient writes')).toBe(15);
  expect(counts.get('health checks')).toBe(6);
});

it.each([0, 1, 3, 5, 10])('a job goes to the oldest live worker, run %i', (at) => {
  const { violation, counts } = runCallers({ seed: STRANDED_SEEDS_FROM + at });
  expect(violation).toBeUndefined();
  expect(counts.get('waits skipped')).toBeGreaterThan(0);
});

it('a run of the callers replays exactly', () => {
  const digest = (): number => runCallers({ seed: CALLER_SEEDS_FROM }).digest;
  expect(digest()).toBe(digest());
});
