// Requests that wait for room in the log while their member has no quorum.
import { expect, it } from 'vitest';
import { journalCommand } from './journal-extension.ts';
import { times } from './scheduled-member.ts';
import { World } from './test-world.ts';

const TIMEOUT_MS = 7000;
const LONG = { dataMs: 500 };

function cutOff() {
  const world = new World();
  world.elect();
  const { time } = world;
  const member = world.followers()[0];
  time.advance(1000);
  world.isolate(member);
  const answers: { text: string; outcome: string; waitedMs: number }[] = [];
  const connect = (caller = undefined) => {
    const connection = { protocol: 'x', host: '', describe: () => ({}), close() {} };
    const flow = member.replica.clients.connect(connection).newFlow();
    return (text, estimate = undefined) => {
      const sentMs = time.monotonicMs();
      const answer = (outcome) =>
        answers.push({ text, outcome, waitedMs: time.monotonicMs() - sentMs });
      const waiter = { caller, applied: () => answer('ok'), failed: ({ code }) => answer(code) };
      const submit = () => void flow.submit(journalCommand(text), waiter);
      flow.write('put', 1, submit, estimate && (() => estimate));
    };
  };
  return { world, time, member, answers, connect };
}

it('fails each request after the timeout, however many wait before it', () => {
  const { time, answers, connect } = cutOff();
  const shared = connect();
  for (let i = 0; i < 200; i++) {
    connect()(`own ${i}`, i % 10 === 0 ? LONG : undefined);
    shared(`shared ${i}`);
    time.advance(100);
  }
  time.advance(TIMEOUT_MS + 200);
  const waits = answers.map(({ waitedMs }) => waitedMs);
  expect(waits).toHaveLength(400);
  expect(Math.min(...waits)).toBeGreaterThanOrEqual(TIMEOUT_MS - 100);
  expect(Math.max(...waits)).toBeLessThanOrEqual(TIMEOUT_MS + 200);
});

it('fails a single request in time beside a connection that goes on sending', () => {
  const { time, answers, connect } = cutOff();
  const busy = connect({ isGone: false, connection: {}, lastSentMs: Infinity });
  times(100, (i) => busy(`busy ${i}`));
  time.advance(2000);
  connect()('single');
  time.advance(TIMEOUT_MS + 200);
  expect(answers).toMatchObject([{ text: 'single', outcome: 'NO_LEADER' }]);
});

it.each([
  ['before', 0],
  ['after', TIMEOUT_MS + 500],
])('admits one at a time of the long commands that come %s a timeout', (_, delayMs) => {
  const { world, time, member, connect } = cutOff();
  connect()('first', LONG);
  time.advance(delayMs);
  times(12, (i) => connect()(`long ${i}`, LONG));
  time.advance(9000 - delayMs);
  connect()('renewal', { dataMs: 0, isByHolder: true });
  world.rejoin(member);
  // These commands do not outlive their member's lease, so count what the member has admitted.
  expect(member.replica.status().pendingCommands).toBeLessThanOrEqual(3);
});

it('serves the requests that still wait when the quorum returns', () => {
  const { world, time, member, answers, connect } = cutOff();
  const caller = { isGone: false, outlivesIncarnation: true };
  times(20, (i) => connect(caller)(`early ${i}`));
  time.advance(TIMEOUT_MS + 1000);
  times(20, (i) => connect(caller)(`late ${i}`));
  world.rejoin(member);
  time.advance(3000);
  const applied = answers.filter(({ outcome }) => outcome === 'ok').map(({ text }) => text);
  expect(applied.toSorted()).toEqual(times(20, (i) => `late ${i}`).toSorted());
  expect(member.journal.toSorted()).toEqual(applied.toSorted());
});
