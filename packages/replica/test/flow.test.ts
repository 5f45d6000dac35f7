// @module-tag change

import { describe, expect, it } from 'vitest';
import { Clients } from '../src/clients/clients.ts';
import { forever, openMember, times } from './scheduled-member.ts';
import { VirtualTime } from './virtual-time.ts';

describe('the scheduler', () => {
  it('never holds 500 clients with cheap requests, once it knows them', () => {
    const { connect, runFor } = openMember();
    const all = times(500, () => connect());
    for (const { write } of all) forever((done) => write('lock', 0.01, done));
    runFor(2000);
    const heldMs = () => all.reduce((ms, { client }) => ms + client.heldMs, 0);
    const before = heldMs();
    runFor(200);
    expect(heldMs()).toBe(before);
  });

  it('lets a lone client fill the window with cheap commands', () => {
    const { connect, replica, time, runFor } = openMember();
    const { write } = connect();
    times(20_000, () => write('set', 0.02));
    runFor(100);
    const inFlight = times(6, () => {
      time.step();
      return replica.status().pendingCommands;
    });
    expect(Math.max(...inFlight)).toBeGreaterThan(200);
  });

  it.each([Infinity, Number.NaN])('goes on after an estimate of %d ms', (ms) => {
    for (const estimate of [{ dataMs: ms }, { dataMs: 0, possibleMs: ms }]) {
      const { connect, time } = openMember();
      const [odd, other] = [connect(), connect()];
      odd.write('setrange', 0.05, undefined, estimate);
      time.settle();
      other.write('report', 5);
      time.settle();
      expect([odd.answers, other.answers]).toEqual([['setrange'], ['report']]);
    }
  });

  it('runs long work in slices, between which others are served', () => {
    const { connect, timeOf, worstOf, work, time } = openMember();
    const results: number[] = [];
    function* scan() {
      for (let i = 0; i < 2000; i++) yield work(0.2);
      return 2000;
    }
    const quiet = connect();
    times(10, () => quiet.read(0.05));
    times(20, () => connect().flow.slice(scan(), (count) => results.push(count)));
    // The first request queues with the scans' first steps, and waits for one more iteration.
    expect(timeOf((done) => quiet.read(0.05, done))).toBeLessThan(30);
    expect(worstOf((done) => quiet.read(0.05, done))).toBeLessThan(20);
    time.settle();
    expect(results).toEqual(times(20, () => 2000));
  });

  it('still reads while the log is full', () => {
    const { connect, replica } = openMember();
    replica.setContact(false);
    const all = times(200, () => connect());
    for (const { write } of all) write('lock', 0.05);
    const reader = connect();
    reader.read(0.05);
    expect(reader.answers).toEqual(['read']);
  });

  it('drops the work of a client that has gone, and forgets the client', () => {
    const { connect, replica, time } = openMember();
    const { write, answers, client } = connect();
    const ended: unknown[] = [];
    replica.clients.observeEnds((one) => ended.push(one));
    times(1000, () => write('script', 7));
    client.end();
    time.settle();
    expect(answers.length).toBeLessThan(10);
    expect([ended, replica.clients.count]).toEqual([[client], 0]);
  });

  it.each([
    [20, ['script']],
    [300, []],
  ])('after a wait of %i ms and a hang-up, starts %j', (waitedMs, expected) => {
    const { connect, time, runFor } = openMember();
    times(100, () => connect().write('script', 7));
    const { write, answers, flow } = connect();
    write('script', 7);
    runFor(waitedMs);
    flow.linger(() => flow.close());
    time.settle();
    expect(answers).toEqual(expected);
  });

  it('admits one costly command at a time while another member is behind', () => {
    const { connect, replica, time, runFor } = openMember();
    const { write } = connect();
    times(1000, () => write('script', 3));
    runFor(50);
    const inFlight = () =>
      Math.max(
        ...times(6, () => {
          time.step();
          return replica.status().pendingCommands;
        }),
      );
    expect(inFlight()).toBeGreaterThan(3);
    replica.clients.slowDown(100);
    runFor(30);
    expect(inFlight()).toBe(1);
    runFor(100);
    expect(inFlight()).toBeGreaterThan(3);
  });
});

it('sends deferred commands once a flow waits for their room', () => {
  const time = new VirtualTime();
  let hurried = 0;
  const submitter = { member: 1, submit: () => 1, hurry: () => void hurried++ };
  const clients = new Clients(submitter, { clock: time, scheduler: time });
  const connection = { protocol: 'x', host: '10.0.0.1', describe: () => ({}), close() {} };
  const flow = clients.connect(connection).newFlow();
  for (let sent = 0; !flow.isHeld; sent++) {
    expect([hurried, sent < 100]).toEqual([0, true]);
    flow.write('join', 10, () => flow.submit(new Uint8Array(10), undefined, true));
  }
  expect(hurried).toBe(1);
});

it('gives costly reads no more than their slice when iterations are slow and writes wait', () => {
  const [iterations, sliceMs, readMs] = [100, 8, 30];
  const { connect, time, work } = openMember();
  const [reader, writer] = [connect('reader'), connect('writer')];
  times(200, () => reader.read(readMs));
  times(2000, () => writer.write('script', 3));
  times(iterations, () => {
    work(100);
    time.step();
  });
  expect(reader.answers.length).toBeGreaterThan(5);
  expect(reader.answers.length, 'reads').toBeLessThan((iterations * sliceMs) / readMs + 3);
});

it('refuses to be asked for room outside a task', () => {
  const time = new VirtualTime();
  const clients = new Clients({ member: 1 }, { clock: time, scheduler: time });
  const flow = clients.connect({ protocol: 'x', host: '10.0.0.1' }).newFlow();
  expect(() => flow.maySubmit('put', 10)).toThrow('inside a task');
});

describe('a client whose adapter reports a hang-up', () => {
  function openAfterGap() {
    const member = openMember();
    const [retry, abandoned] = [member.connect(), member.connect()];
    for (const { client } of [retry, abandoned]) client.mayHangUp = true;
    member.work(100);
    return { ...member, retry, abandoned };
  }

  it('writes after a gap only when those that have hung up have written', () => {
    const { retry, abandoned, time } = openAfterGap();
    const order: string[] = [];
    retry.write('set', 0.01, () => order.push('retry'));
    abandoned.write('set', 0.01, () => order.push('abandoned'));
    time.step();
    abandoned.client.hungUp();
    time.settle();
    expect([order, retry.client.throttledMs]).toEqual([['abandoned', 'retry'], 0]);
  });

  it('reads at once after a gap, and writes at once without one', () => {
    const { retry, time } = openAfterGap();
    retry.read(0.01);
    expect(retry.answers).toEqual(['read']);
    time.settle();
    retry.write('set', 0.01);
    expect(retry.flow.isThrottled).toBe(false);
  });
});
