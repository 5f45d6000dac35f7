import { expect, it } from 'vitest';
import { Arrivals } from '../src/clients/arrivals.ts';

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
