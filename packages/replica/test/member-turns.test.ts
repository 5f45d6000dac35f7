import { countWork, WORK } from '@lockstep/model';
import { expect, it } from 'vitest';
import { Clients } from '../src/clients/clients.ts';
import { VirtualTime } from './virtual-time.ts';

const APPLY_MS = 700;

/** Three members whose clients send commands that seem long. `spans`: when each was in the log. */
function open(linkMs, isCut = (_from, _nowMs) => false, hung = 0, applyMs = APPLY_MS) {
  const time = new VirtualTime();
  const spans: { id: number; fromMs: number; toMs: number }[] = [];
  const members = [1, 2, 3].map((id) => {
    const submit = (_, waiter) => {
      const fromMs = time.monotonicMs();
      time.setTimer(id === hung ? 7000 : 2 * linkMs + applyMs, () => {
        countWork(applyMs * WORK.ms);
        waiter.applied({ kind: 'done' });
      });
      return spans.push({ id, fromMs, toMs: fromMs + 2 * linkMs + applyMs });
    };
    const gossip = (name, payload) => {
      if (isCut(id, time.monotonicMs())) return;
      for (const other of members.filter((_, at) => at + 1 !== id))
        time.setTimer(linkMs, () => other.received(id, name, payload));
    };
    const replica = {
      member: id,
      submit,
      hurry() {},
      applying: { ms: () => applyMs, waiterOf() {} },
    };
    const member = { id, gossip, isAlone: () => false, hasWorkLeft: () => false };
    return new Clients(replica, { clock: time, scheduler: time }, true, member);
  });
  const pipeline = (id, count) => {
    const connection = { protocol: 'x', host: '', describe: () => ({}), close() {} };
    const flow = members[id - 1].connect(connection).newFlow();
    const submit = () => void flow.submit(new Uint8Array(1));
    for (let i = 0; i < count; i++) flow.write('union', 1, submit, () => ({ dataMs: APPLY_MS }));
  };
  const runFor = (ms) => {
    for (let passed = 0; passed < ms; passed++) time.advance(1);
  };
  return { members, spans, pipeline, runFor };
}

function run(...settings: Parameters<typeof open>) {
  const { spans, pipeline, runFor } = open(...settings);
  for (const id of [1, 2, 3]) pipeline(id, 3);
  runFor(30_000);
  return spans;
}

it.each([1, 20])('members take turns with long commands, over links of %i ms', (linkMs) => {
  const spans = run(linkMs);
  expect(spans.map(({ id }) => id)).toEqual([1, 2, 3, 1, 2, 3, 1, 2, 3]);
  const restsMs = spans.slice(1).map(({ fromMs }, i) => fromMs - spans[i].toMs);
  expect(Math.min(...restsMs)).toBeGreaterThanOrEqual(APPLY_MS);
  expect(Math.max(...restsMs)).toBeLessThan(APPLY_MS + 100);
});

it('rests for as long as a command took on a slow processor, so slower members catch up', () => {
  const spans = run(1, undefined, 0, 2800);
  expect(spans.map(({ id }) => id).slice(0, 3)).toEqual([1, 2, 3]);
  const restsMs = spans.slice(1).map(({ fromMs }, i) => fromMs - spans[i].toMs);
  expect(Math.min(...restsMs)).toBeGreaterThanOrEqual(2800);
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

it('waits no longer for a silent member over slow links', () => {
  const { spans, pipeline, runFor } = open(50, (from, nowMs) => from === 1 && nowMs > 2200);
  pipeline(2, 1);
  runFor(2000);
  pipeline(1, 1);
  runFor(200);
  pipeline(2, 1);
  runFor(3500);
  expect(spans.map(({ id }) => id)).toEqual([2, 1, 2]);
});

it('goes on at once without a member that disconnects during its turn', () => {
  const { members, spans, pipeline, runFor } = open(1, (from, nowMs) => from === 1 && nowMs > 200);
  pipeline(1, 1);
  pipeline(2, 1);
  runFor(300);
  members[1].disconnected(1);
  runFor(10);
  expect(spans.map(({ id }) => id)).toEqual([1, 2]);
});

it('asks only once for a series of commands that turn out to be short', () => {
  const { spans, pipeline, runFor } = open(1, undefined, 0, 0);
  for (let i = 0; i < 100; i++) {
    pipeline(1, 1);
    runFor(5);
  }
  expect(spans).toHaveLength(100);
});

it.each([
  ['during', 1000],
  ['after', 20],
])('passes the turn on %s such a series', (_, count) => {
  const { spans, pipeline, runFor } = open(1, undefined, 0, 0);
  pipeline(1, count);
  runFor(100);
  pipeline(2, 1);
  runFor(60);
  expect(spans.filter(({ id }) => id === 2)).toHaveLength(1);
});
