import { toByteString, utf8Bytes } from '@lockstep/model';
import { describe, expect, it } from 'vitest';
import { Forwarder } from '../src/requests/forwarder.ts';
import { PendingCommands } from '../src/requests/pending-commands.ts';

const body = (text: string) => utf8Bytes(text);

function forwarderTo(leader: number) {
  const forwarder = new Forwarder(1, 7, 1 << 20);
  const outcomes: string[] = [];
  const submit = (text: string, deadlineMs = 1000) =>
    forwarder.submit(
      body(text),
      {
        applied: () => outcomes.push(`${text} applied`),
        failed: (error) => outcomes.push(`${text} ${error.code}`),
      },
      deadlineMs,
    );
  forwarder.retarget(leader, 5, 1, 0);
  const send = (countMax = 100) => {
    const run = forwarder.peek(leader, 1 << 20, countMax);
    if (run !== undefined) forwarder.markSent(run, 0);
    return run && `${run.first}: ${run.commands.map(toByteString).join(' ')}`;
  };
  return { forwarder, outcomes, submit, send };
}

const done = { kind: 'done', result: undefined, revision: 0 } as const;

describe('pending commands', () => {
  it('keep their numbers while the ring grows and turns', () => {
    const pending = new PendingCommands();
    for (let i = 0; i < 700; i++) pending.push(body(`${i}`), undefined, 0);
    for (let i = 0; i < 600; i++) expect(pending.shift().sequence).toBe(i + 1);
    for (let i = 700; i < 3000; i++) pending.push(body(`${i}`), undefined, 0);
    expect(pending.count).toBe(2400);
    expect(toByteString(pending.get(2500)!.command)).toBe('2499');
    expect(pending.get(600)).toBe(undefined);
    expect(pending.get(3001)).toBe(undefined);
  });
});

describe('the forwarder', () => {
  it('hands each command once, and from the first unapplied again on a new link', () => {
    const { forwarder, submit, send } = forwarderTo(2);
    for (const text of ['a', 'b', 'c']) submit(text);
    expect(send(2)).toBe('1: a b');
    expect(send()).toBe('3: c');
    expect(send()).toBe(undefined);
    forwarder.result(1, done, 0);
    forwarder.retarget(2, 6, 1, 0);
    expect(send()).toBe('2: b c');
  });

  it('is told nothing more of a removed member, whose copies are still in the log', () => {
    const { forwarder, outcomes, submit, send } = forwarderTo(2);
    submit('a');
    send();
    forwarder.end();
    forwarder.result(1, done, 0);
    expect(outcomes).toEqual(['a UNKNOWN_OUTCOME']);
  });

  it('goes back to the number that the leader wants', () => {
    const { forwarder, submit, send } = forwarderTo(2);
    for (const text of ['a', 'b', 'c']) submit(text);
    send();
    forwarder.refused(2, 0);
    expect(send()).toBe('2: b c');
  });

  it('starts again when a gap was voided, and when nothing moved for long', () => {
    const { forwarder, submit, send } = forwarderTo(2);
    for (const text of ['a', 'b']) submit(text, 100_000);
    send();
    forwarder.result(2, { kind: 'void', reason: 'gap' }, 0);
    expect(send()).toBe('1: a b');
    forwarder.tick(900, 1000);
    expect(send()).toBe(undefined);
    forwarder.tick(1001, 1000);
    expect(send()).toBe('1: a b');
  });

  it('tells failed before a leader has it, unknown after, and resends the number empty', () => {
    const { forwarder, outcomes, submit, send } = forwarderTo(2);
    submit('a', 10);
    send();
    submit('b', 20);
    forwarder.tick(50, 1000);
    expect(outcomes).toEqual(['a UNKNOWN_OUTCOME', 'b NO_LEADER']);
    forwarder.retarget(3, 9, 2, 50);
    const run = forwarder.peek(3, 1 << 20, 100)!;
    expect(run.commands.map((command) => command.length)).toEqual([0, 0]);
  });

  it('never gives up a hello, yet tells those behind it', () => {
    const { forwarder, outcomes, submit, send } = forwarderTo(2);
    submit('hello', Number.POSITIVE_INFINITY);
    submit('a', 10);
    forwarder.tick(50, 1000);
    expect(outcomes).toEqual(['a NO_LEADER']);
    expect(send()).toBe('1: hello ');
  });

  it('ignores the outcome of a second copy', () => {
    const { forwarder, outcomes, submit, send } = forwarderTo(2);
    submit('a');
    send();
    forwarder.result(1, done, 0);
    forwarder.result(1, { kind: 'void', reason: 'duplicate' }, 0);
    expect(outcomes).toEqual(['a applied']);
  });

  it('begins again at 1 in a new incarnation', () => {
    const { forwarder, outcomes, submit, send } = forwarderTo(2);
    submit('a');
    send();
    forwarder.restart(8);
    expect(outcomes).toEqual(['a UNKNOWN_OUTCOME']);
    expect(submit('hello')).toBe(1);
    expect(send()).toBe('1: hello');
  });
});

describe('the window of the forwarder', () => {
  it('is whole again when what was handed expired before it was applied', () => {
    const forwarder = new Forwarder(2, 1, 10);
    forwarder.retarget(1, 1, 1, 0);
    forwarder.submit(new Uint8Array(10), undefined, 100);
    forwarder.markSent(forwarder.peek(1, 100, 100)!, 0);
    forwarder.submit(new Uint8Array(4), undefined, 900);
    expect(forwarder.peek(1, 100, 100)).toBe(undefined);
    forwarder.tick(200, 1000);
    forwarder.result(1, { kind: 'done', result: undefined } as never, 210);
    expect(forwarder.peek(1, 100, 100)).toMatchObject({ first: 2 });
  });
});

it.each([
  ['stops', (forwarder) => forwarder.abandon('STOPPING')],
  ['is removed', (forwarder) => forwarder.end()],
])('a member that %s does not give the sequence of its hello to a clean-up', (_, end) => {
  const forwarder = new Forwarder(1, 1, 1000);
  const cleanUp = () => forwarder.cleanUp(Uint8Array.of(2));
  forwarder.submit(Uint8Array.of(1), { applied() {}, failed: cleanUp }, 1000);
  end(forwarder);
  cleanUp();
  expect(forwarder.pending.count).toBe(0);
});

it("a new incarnation's hello precedes the clean-up of a command that has failed", () => {
  const { forwarder, submit, send } = forwarderTo(2);
  const cleanUp = () => forwarder.cleanUp(body('clean-up'));
  forwarder.submit(body('lock'), { applied() {}, failed: cleanUp }, 1000);
  forwarder.restart(8, () => submit('hello'));
  expect(send()).toBe('1: hello clean-up');
});

it.each([
  ['applied', done, 'doubted'],
  ['replaced', { kind: 'void', reason: 'overtaken', isReplaced: true }, 'departed'],
])('a closed client seems to be reading after its SET was %s', (_, outcome, state) => {
  const { forwarder, send } = forwarderTo(2);
  const caller = { isGone: true, isReading: false, pipeline: {} };
  const arrival = { earliestMs: 10, latestMs: 10, index: 0 };
  for (const text of ['SET n 10', 'INCR n'])
    forwarder.submit(body(text), { caller, applied() {}, failed() {} }, 1000, false, arrival);
  send();
  forwarder.result(1, outcome, 400);
  caller.isReading = true;
  const report = forwarder.reports.take(7, { nowMs: 400, silentAgeMs: 3000, disruptedMs: -1 });
  expect(report.doubted.get(2)).toMatchObject({ state, followsSkip: outcome !== done });
});
