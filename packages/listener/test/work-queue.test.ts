import { expect, it } from 'vitest';
import { WorkQueue } from '../src/work-queue.ts';

it('a burst of long reads is answered in order and lets other work run in between', () => {
  let nowMs = 0;
  const posted: (() => void)[] = [];
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => nowMs,
    setTimer: () => ({ cancel() {} }),
  };
  const queue = new WorkQueue({ clock, scheduler: { post: (callback) => posted.push(callback) } });
  const answered: number[] = [];
  const read = (number: number, ms: number) =>
    queue.run(() => {
      answered.push(number);
      nowMs += ms;
    });
  for (let number = 0; number < 9; number++) read(number, 4);
  expect(answered, 'the first slice').toEqual([0, 1, 2]);
  posted.shift()!();
  expect(answered, 'the second slice').toEqual([0, 1, 2, 3, 4, 5]);
  read(9, 0);
  posted.shift()!();
  posted.shift()!();
  expect(answered).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(posted).toEqual([]);
  read(10, 0);
  expect(answered).toHaveLength(11);
});
