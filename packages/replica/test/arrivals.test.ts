import { expect, it } from 'vitest';
import { Arrivals } from '../src/arrivals/arrivals.ts';
import { InputArrivals } from '../src/arrivals/input-arrivals.ts';

it('a backlog that is slow to read keeps the date of its freeze, but not for ever', () => {
  let [nowMs, timer] = [0, () => {}];
  const setTimer = (_, run) => {
    timer = run;
    return { cancel() {} };
  };
  const arrivals = new Arrivals({ monotonicMs: () => nowMs, setTimer }, () => {});
  nowMs = 900;
  arrivals.beat(nowMs, 1);
  const polls = [1, 2, 3].map(() => {
    timer();
    nowMs += 200;
    return [arrivals.now().earliestMs, arrivals.isSettling(nowMs)];
  });
  expect(polls).toEqual([
    [0, true],
    [900, true],
    [1100, false],
  ]);
});

it('dates a request after everything that was applied before it was read', () => {
  let applied = 6;
  const clock = { monotonicMs: () => 0, setTimer: () => ({ cancel() {} }) };
  const arrivals = new Arrivals(
    clock,
    () => {},
    () => applied,
  );
  arrivals.beat(0, applied);
  const acquire = arrivals.now(1);
  applied = 7;
  expect([acquire.index, arrivals.now(2).index]).toEqual([6, 7]);
});

it.each([
  [60, true],
  [0, false],
])('a member that runs for %i ms between two freezes looks for closes again: %s', (ms, waits) => {
  let [nowMs, timer] = [0, () => {}];
  const setTimer = (_, run) => {
    timer = run;
    return { cancel() {} };
  };
  const arrivals = new Arrivals({ monotonicMs: () => nowMs, setTimer }, () => {});
  for (const passedMs of [400, ms / 3, ms / 3, ms / 3, 400]) {
    nowMs += passedMs;
    if (passedMs < 400) timer();
    arrivals.beat(nowMs, 1);
  }
  expect(arrivals.isSettling(nowMs)).toBe(waits);
});

it.each([
  [[130], true],
  [[130, 5, 5], true],
  [[130, 5, 5, 5], false],
  [[130, 130, 130, 130], false],
  [[130, 5, 400, 5, 5], true],
])('after polls that are %j ms apart, a member still looks for closes: %s', (gaps, waits) => {
  let [nowMs, timer] = [0, () => {}];
  const setTimer = (_, run) => {
    timer = run;
    return { cancel() {} };
  };
  const arrivals = new Arrivals({ monotonicMs: () => nowMs, setTimer }, () => {});
  for (const passedMs of gaps) {
    nowMs += passedMs;
    timer();
    arrivals.beat(nowMs, 1);
  }
  expect(arrivals.isSettling(nowMs)).toBe(waits);
});

it('dates a request back to a freeze for 15 ms after the thaw, however quick the polls are', () => {
  let [nowMs, timer] = [0, () => {}];
  const setTimer = (_, run) => {
    timer = run;
    return { cancel() {} };
  };
  const arrivals = new Arrivals({ monotonicMs: () => nowMs, setTimer }, () => {});
  nowMs = 900;
  arrivals.beat(nowMs, 1);
  const dates = [904, 908, 912, 916].map((ms) => {
    nowMs = ms;
    timer();
    return arrivals.now().earliestMs;
  });
  expect(dates).toEqual([0, 0, 0, 916]);
});

// A socket is paused at 0 and resumed at 10. The member then iterates once per ms.
it.each([
  ['before the event loop has polled it', 100, 1, 12, 0],
  ['after a poll has found it empty', 100, 2, 13, 13],
  ['after such a poll and a freeze', 100, 2, 900, 12],
  ['after a freeze that came before the poll', 100, 1, 900, 0],
  ['while full reads show a backlog', 65_536, 5, 16, 0],
  ['long after a full read', 65_536, 110, 121, 121],
])('dates what a resumed socket delivers %s', (_, bytes, iterations, readMs, earliestMs) => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, setTimer: () => ({ cancel() {} }) };
  const arrivals = new Arrivals(clock, () => {});
  const input = new InputArrivals(arrivals);
  input.received(bytes, true);
  input.setPaused(true);
  nowMs = 10;
  input.setPaused(false);
  for (let i = 0; i < iterations; i++) arrivals.beat(++nowMs, 1);
  nowMs = readMs;
  expect(input.now()!.earliestMs).toBe(earliestMs);
});
