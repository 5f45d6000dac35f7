import { countWork, WORK } from '@lockstep/model/internal';
import { expect, it } from 'vitest';
import { Clients } from '../src/clients/clients.ts';
import { VirtualTime } from './virtual-time.ts';

const APPLY_MS = 700;

/** Three members whose clients each pipeline long commands. Returns when each was in the log. */
function run(linkMs, isCut = (_from, _nowMs) => false, hung = 0) {
  const time = new VirtualTime();
  const spans: { id: number; fromMs: number; toMs: number }[] = [];
  const members = [1, 2, 3].map((id) => {
    const submit = (_, waiter) => {
      const fromMs = time.monotonicMs();
      time.setTimer(id === hung ? 7000 : 2 * linkMs + APPLY_MS, () => {
        countWork(APPLY_MS * WORK.ms);
        waiter.applied({ kind: 'done' });
      });
      return spans.push({ id, fromMs, toMs: fromMs + 2 * linkMs + APPLY_MS });
    };
    const gossip = (name, payload) => {
      if (isCut(id, time.monotonicMs())) return;
      for (const other of members.filter((_, at) => at + 1 !== id))
        time.setTimer(linkMs, () => other.received(id, name, payload));
    };
    const replica = { member: id, submit, applying: { ms: () => APPLY_MS, waiterOf() {} } };
    const member = { id, gossip, isAlone: () => false, hasWorkLeft: () => false };
    return new Clients(replica, { clock: time, scheduler: time }, true, member);
  });
  for (const clients of members) {
    const connection = { protocol: 'x', host: '', describe: () => ({}), close() {} };
    const flow = clients.connect(connection).newFlow();
    const submit = () => void flow.submit(new Uint8Array(1));
    for (let i = 0; i < 3; i++) flow.write('union', 1, submit, () => ({ dataMs: APPLY_MS }));
  }
  for (let ms = 0; ms < 30_000; ms += 5) time.advance(5);
  return spans;
}

it.each([1, 20])('members take turns with long commands, over links of %i ms', (linkMs) => {
  const spans = run(linkMs);
  expect(spans.map(({ id }) => id)).toEqual([1, 2, 3, 1, 2, 3, 1, 2, 3]);
  const restsMs = spans.slice(1).map(({ fromMs }, i) => fromMs - spans[i].toMs);
  expect(Math.min(...restsMs)).toBeGreaterThanOrEqual(APPLY_MS);
  expect(Math.max(...restsMs)).toBeLessThan(APPLY_MS + 100);
});

it('goes on without a member that falls silent during its turn', () => {
  const spans = run(1, (from, nowMs) => from === 1 && nowMs > 200);
  expect(spans.find(({ id }) => id === 2)?.fromMs).toBeLessThan(4000);
  expect(spans).toHaveLength(9);
});

it('goes on without a member whose disk hangs during its turn', () => {
  const spans = run(1, undefined, 1);
  expect(spans.find(({ id }) => id === 2)?.fromMs).toBeLessThan(4000);
  expect(spans.filter(({ id }) => id !== 1)).toHaveLength(6);
});
