import { MemoryLog, RaftDriver } from '@lockstep/raft';
import { expect, it } from 'vitest';
import { decodeBatch } from '../src/batch.ts';
import { Intake } from '../src/intake.ts';
import { configurationOf } from '../src/members.ts';
import { Proposals, type SentBatch } from '../src/proposals.ts';

function inTerm(term: number) {
  const proposals = new Proposals(2, 1);
  proposals.enterTerm(term);
  const outcomes: Record<string, unknown> = {};
  const add = (text: string, deadlineMs = 100) =>
    void proposals.add(text, false, deadlineMs).then(
      (result) => Object.assign(outcomes, { [text]: result }),
      ({ code, outcome }) => Object.assign(outcomes, { [text]: `${code} ${outcome}` }),
    );
  const send = (text: string, deadlineMs?: number): SentBatch => {
    add(text, deadlineMs);
    return proposals.take()!;
  };
  return { proposals, add, send, settled: () => new Promise(setImmediate).then(() => outcomes) };
}

it('gives a new leader what the old one lost, but no command that has timed out', async () => {
  const { proposals, add, send, settled } = inTerm(1);
  const first = send('applied');
  send('timed out', 10);
  send('lost');
  add('unsent');
  proposals.applied(first.batch, ['result']);
  proposals.expire(10, 'TIMEOUT', () => '');
  proposals.enterTerm(2);
  expect(proposals.take()!.batch.commands.map(String)).toEqual(['lost', 'unsent']);
  expect(await settled()).toEqual({ applied: 'result', 'timed out': 'TIMEOUT unknown' });
});

it('repeats no command that a snapshot may hold, and gives its result to no other', async () => {
  const { proposals, add, send, settled } = inTerm(1);
  const old = send('perhaps');
  proposals.skipTo(1);
  const next = send('next');
  add('unsent', 10);
  proposals.applied(old.batch, ['old result']);
  proposals.applied(next.batch, ['new result']);
  proposals.expire(10, 'TIMEOUT', () => '');
  expect(await settled()).toEqual({
    perhaps: 'RESULT_LOST unknown',
    next: 'new result',
    unsent: 'TIMEOUT failed',
  });
});

it('a leader appends batches of its term once and in order, however they arrive', () => {
  const log = new MemoryLog(configurationOf([1]));
  const applied: string[] = [];
  const driver = new RaftDriver(
    { id: 1, incarnation: 1, log },
    {
      send() {},
      store(task, done) {
        log.write(task);
        done();
      },
      apply: ({ data }) => applied.push(`${decodeBatch(data).commands}`),
    },
  );
  driver.raft.campaign();
  driver.flush();
  const intake = new Intake(driver.raft as never);
  const { proposals, send } = inTerm(driver.raft.term);
  const [a, b, c] = ['a', 'b', 'c'].map((text) => send(text));
  proposals.skipTo(driver.raft.term);
  const [d, e] = ['d', 'e'].map((text) => send(text));
  const otherTerm = inTerm(driver.raft.term + 1).send('other term');
  for (const { batch, data } of [otherTerm, b, a, a, c, b, e, d, c, a, e, d]) {
    intake.offer(batch, data);
  }
  intake.drain();
  driver.flush();
  expect(applied).toEqual(['a', 'b', 'd', 'e']);
});
