// @module-tag release

import { describe, expect, it } from 'vitest';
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

describe('a lock request waits under 250 ms', () => {
  const LOCK = write('lock', 0.02);
  const locking = (member, connections = 1) =>
    member.start({ ...SINGLE, connections, pauseMs: 10, request: () => LOCK });

  it("among 30 others, when a pool's cheap script turns costly", () => {
    const member = new Member(2);
    times(20, () => isServed(member, write('#drain', 0.02), 100));
    const quiet = locking(member, 30);
    member.runFor(100);
    member.start({ ...SINGLE, connections: 500, request: () => write('#drain', 10) });
    member.runFor(2000);
    expect(quiet.worstMs()).toBeLessThan(250);
  });

  it("as a quiet connection's first script, beside a pool whose scripts are always new", () => {
    const member = new Member(2);
    const quiet = member.connect(SINGLE.host);
    times(20, () => quiet.send(LOCK, () => {}));
    member.runFor(100);
    let scripts = 0;
    member.start({ ...SINGLE, connections: 1000, request: () => write(`#${scripts++}`, 1) });
    member.runFor(200);
    let isDone = false;
    quiet.send(write('#acquire', 0.06), () => {
      isDone = true;
    });
    member.runFor(250, () => isDone);
    expect(isDone).toBe(true);
  });

  it('beside a pool that sends the same command with large values', () => {
    const member = new Member(2);
    member.start({ ...SINGLE, connections: 300, request: () => write('set', 2.5, 500_000) });
    member.runFor(500);
    expect(isServed(member, write('set', 0.02, 40), 250)).toBe(true);
  });

  it('after a request that only seemed cheap, while another member is behind', () => {
    const member = new Member(2);
    const report = write('report', 2);
    for (const request of [LOCK, report, write('#drain', 0.02)]) isServed(member, request, 100);
    member.commitMs = 20;
    member.slowDown();
    member.start({ ...SINGLE, connections: 100, request: () => report });
    member.runFor(100);
    expect(isServed(member, write('#drain', 90), 10_000)).toBe(true);
    expect(isServed(member, LOCK, 250)).toBe(true);
  });

  it('beside a pipeline whose commands take most of their time outside apply', () => {
    const member = new Member(2);
    const pipeline = member.connect(SINGLE.host);
    const outside = (): void => {
      member.nowMs += 8;
    };
    times(1000, () => pipeline.send(write('#job', 1), outside));
    member.runFor(1500);
    const quiet = locking(member);
    member.runFor(2000);
    expect(quiet.worstMs()).toBeLessThan(250);
  });
});
