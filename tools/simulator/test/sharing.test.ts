import { expect, it } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import { Member, times } from '../src/sharing/member.ts';
import { brokenPromises, inTurn, isServed, SINGLE, write } from '../src/sharing/promises.ts';

/** Pools whose scripts cost as much as the quiet client's renewal. */
const REGRESSIONS = [4841, 6258, 6395, 7662, 1_798_731_291];
/** Scripts that are always new: beside commands that keep the window small, and of 340 kB. */
const NEW_KINDS = [1_798_801_138, 1_798_850_015];

it.each([...times(isLong ? 1000 : 40, (index) => index + 1), ...REGRESSIONS, ...NEW_KINDS])(
  'the scheduler keeps its promises beside the clients of seed %i',
  (seed) => expect(brokenPromises(seed)).toEqual([]),
);

it('serves a large write beside clients that mix cheap commands with scripts', () => {
  const member = new Member(1);
  const request = inTurn(...times(5, () => write('set', 0.02)), write('#script', 3));
  member.start({ ...SINGLE, connections: 80, request });
  member.runFor(3000);
  expect(isServed(member, write('set', 0.02, 150_000), 1000)).toBe(true);
});

it('lets a program save nothing while nobody else waits', () => {
  const member = new Member(2);
  const varied = (number) => write('#script', number % 4 === 0 && member.nowMs < 10_000 ? 8 : 5);
  member.start({ ...SINGLE, connections: 200, request: varied });
  member.runFor(13_000);
  expect(isServed(member, write('#lock', 0.06), 50)).toBe(true);
});

it("keeps up a lone client's pipeline when commits take far longer than the fastest", () => {
  const member = new Member(1);
  const script = write('#add', 0.47);
  isServed(member, script, 100);
  member.commitMs = 100;
  const lone = member.start({ ...SINGLE, depth: 1000, request: () => script });
  member.runFor(1500);
  const beforeMs = lone.workMs();
  member.runFor(1000);
  expect(lone.workMs() - beforeMs).toBeGreaterThan(700);
});
