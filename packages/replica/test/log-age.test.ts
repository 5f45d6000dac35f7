import { expect, it } from 'vitest';
import { LogAge } from '../src/leader/log-age.ts';
import { RunQueue } from '../src/requests/run-queue.ts';

/** A member whose log ends at entry 100 of term 2, unless `log` says otherwise. */
function member(nowMs: number, frontierMs: number, log = {}, pausedFor?: object) {
  const sent = [];
  const queue = new RunQueue({} as never);
  queue.servedAt(frontierMs);
  const engine = { status: () => ({ lastIndex: 100, lastTerm: 2, ...log }) };
  const outbox = { add: (_, message) => sent.push(message) };
  return { sent, queue, age: new LogAge({ nowMs, engine, outbox, pausedFor } as never, queue) };
}

it.each([
  ['has the same log', {}, undefined, -900],
  ['has more entries of that term', { lastIndex: 101 }, undefined, -900],
  ['lacks an entry', { lastIndex: 99 }, undefined, 0],
  ['may have replaced entries', { lastIndex: 101, lastTerm: 3 }, undefined, 0],
  ['has all that precedes the damage', {}, { repair: true }, 0],
])('dates a log by a peer that %s', (_, log, pausedFor, frontierMs) => {
  const peer = member(8000, 7000, log);
  const restarted = member(100, 0, {}, pausedFor);
  peer.age.linkUp(1);
  expect(restarted.age.received(peer.sent[0].door, peer.sent[0].payload)).toBe(true);
  expect(restarted.queue.frontierMs).toBe(frontierMs);
});
