import { expect, it } from 'vitest';
import { AcceptFirst } from '../src/accept-first.ts';

/** An event loop that accepts one of `waiting` connections per iteration, and has endless work. */
function busyLoop(waiting: number, acceptMs: number, workMs: number) {
  let nowMs = 0;
  const posted: (() => void)[] = [];
  const scheduler = new AcceptFirst({
    clock: { monotonicMs: () => nowMs },
    scheduler: { post: (callback) => void posted.push(callback) },
  });
  const rounds: number[] = [];
  const work = () => {
    rounds.push(nowMs);
    nowMs += workMs;
    scheduler.post(work);
  };
  const iterate = () => {
    if (waiting-- > 0) {
      nowMs += acceptMs;
      scheduler.accepted();
    }
    for (const callback of posted.splice(0)) callback();
  };
  const acceptAll = () => {
    scheduler.post(work);
    while (waiting > 0) iterate();
  };
  const gapsMs = () => rounds.slice(1).map((startMs, at) => startMs - rounds[at]! - workMs);
  return { scheduler, iterate, acceptAll, rounds, gapsMs };
}

it('accepts many connections between two rounds of long work, for 10 ms at a time', () => {
  const loop = busyLoop(1000, 0.125, 50);
  loop.acceptAll();
  expect(loop.rounds.length).toBe(12);
  expect(new Set(loop.gapsMs())).toEqual(new Set([10.125]));
});

it('delays short work only by about its own length', () => {
  const loop = busyLoop(1000, 0.125, 0.5);
  loop.acceptAll();
  expect(new Set(loop.gapsMs())).toEqual(new Set([0.75]));
});

it('goes on after the last connection, in the order posted', () => {
  const { scheduler, iterate } = busyLoop(2, 0.125, 0);
  const ran: number[] = [];
  const seen = [1, 2, 3, 4].map((number) => {
    scheduler.post(() => ran.push(number));
    iterate();
    return ran.join('');
  });
  expect(seen).toEqual(['', '', '123', '1234']);
});
