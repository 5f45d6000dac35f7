import { StartGate } from '@lockstep/listener';
import { Clients, type CommandWaiter, type ReadIndexWaiter, type Replica } from '@lockstep/replica';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { fakeOwnTimers } from '../../../test/support/own-timers.ts';
import { awaitClients, type Work, workOf } from '../src/member/drain.ts';
import { nodeClock } from '../src/member/node-ports.ts';
import { type Server, shutDown } from '../src/member/shutdown.ts';
import { openWhenCaughtUp } from '../src/member/start-wait.ts';

describe('a member that starts', () => {
  function start(inContact: boolean, electionMs: number) {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const [gate, warn] = [new StartGate(), vi.fn()];
    const reads: ReadIndexWaiter[] = [];
    const readIndex = (waiter: ReadIndexWaiter): void => void reads.push(waiter);
    const replica = { inContact, readIndex } as Replica;
    openWhenCaughtUp({ gate, replica, clock: nodeClock, electionMs, warn });
    return { gate, warn, reads };
  }

  it.each([
    ['has no quorum', false, 1000, 3000],
    ['has no quorum', false, 60_000, 5000],
    ['has not caught up', true, 1000, 60_000],
  ])('and %s lets clients in at last', (why, inContact, electionMs, waitMs) => {
    const { gate, warn } = start(inContact, electionMs);
    vi.advanceTimersByTime(waitMs - 1);
    expect(gate.isOpen).toBe(false);
    vi.advanceTimersByTime(1);
    expect(gate.isOpen).toBe(true);
    expect(warn.mock.calls).toEqual([[expect.stringContaining(why)]]);
  });

  it('lets clients in when any of its reads succeeds, and then asks no more', () => {
    const { gate, reads } = start(true, 1000);
    vi.advanceTimersByTime(10_000);
    reads.at(-2)!.reached({ clusterMs: 0, wallMs: 0 });
    expect([gate.isOpen, vi.getTimerCount()]).toEqual([true, 0]);
  });
});

const IDLE: Work = {
  isCommitting: () => false,
  isWaiting: () => false,
  progress: () => 0,
  readsDone: async () => undefined,
};

describe('a member that stops, with a connection that stays open,', () => {
  const before = (ms: number) => (): boolean => Date.now() < ms;
  const never = new Promise<void>(() => undefined);
  it.each<[string, Partial<Work>, number]>([
    ['goes on soon if no request is under way', {}, 150],
    ['waits for a request that makes progress', { progress: () => Math.min(Date.now(), 400) }, 600],
    ['waits for a reply that is not sent yet', { isWaiting: before(400) }, 450],
    ['waits a second for a read', { readsDone: () => never }, 1000],
    ['waits a second for a client that does not read', { isWaiting: () => true }, 1000],
    ['waits longer for a slow commit', { isCommitting: before(2000) }, 2000],
    ['gives up on a commit at last', { isCommitting: () => true }, 3000],
  ])('%s', async (_, work, waitMs) => {
    fakeOwnTimers({ now: 0 });
    const ended = awaitClients(never, { ...IDLE, ...work }).then(() => Date.now());
    await vi.advanceTimersByTimeAsync(10_000);
    expect([await ended, vi.getTimerCount()]).toEqual([waitMs, 0]);
  });

  it('waits for a command that has to rest behind a long one', async () => {
    fakeOwnTimers({ now: 0 });
    const longMs = 500;
    let applied = 0;
    const submit = (_: Uint8Array, waiter: CommandWaiter): number => {
      setTimeout(() => waiter.applied({ kind: 'done' }), 1);
      return ++applied;
    };
    const clients = new Clients(
      { member: 1, submit, hurry() {}, applying: { ms: () => longMs, waiterOf: () => undefined } },
      {
        clock: { monotonicMs: () => Date.now(), setTimer: nodeClock.setTimer },
        scheduler: { post: (run) => void setTimeout(run, 1) },
      },
    );
    for (const host of ['first', 'second']) {
      const flow = clients.connect({ protocol: 'etcd', host }).newFlow();
      const start = (): void => void flow.submit(new Uint8Array(1));
      flow.write('delete', 1, start, () => ({ dataMs: longMs }));
    }
    const replica = { clients, inContact: true, status: () => ({ pendingCommands: 0 }) };
    const { progress } = workOf(replica as Replica, []);
    const ended = awaitClients(never, { ...IDLE, progress }).then(() => applied);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(await ended).toBe(2);
  });
});

it('a leader that stops drains its ports during the transfer, unless clients follow it', async () => {
  const steps: string[] = [];
  const step =
    (name: string) =>
    (done: () => void): void => {
      steps.push(name);
      done();
    };
  const server = (name: string): Server => ({
    drain: step(`drain ${name}`),
    close: step(`close ${name}`),
  });
  const [etcd, sentinel] = [server('etcd'), server('sentinel')];
  await shutDown(
    {
      servers: [sentinel, etcd],
      leaderServers: [sentinel],
      duties: [],
      replica: {
        handOver: (done) => void setImmediate(step('transferred'), done),
        close: step('close replica'),
      },
      work: IDLE,
      dismissCrowd: (done) => done(),
      release: async () => undefined,
    },
    () => steps.push('gave up'),
  );
  expect(steps).toEqual([
    ...['drain etcd', 'transferred', 'drain sentinel'],
    ...['close sentinel', 'close etcd', 'close replica'],
  ]);
});
