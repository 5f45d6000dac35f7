import { expect, it } from 'vitest';
import { Arrivals } from '../src/arrivals/arrivals.ts';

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
