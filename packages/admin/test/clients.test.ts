// @module-tag change

import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Client } from '@lockstep/replica';
import { describe, expect, it } from 'vitest';
import { type TestMember, World } from '../../replica/test/test-world.ts';
import { ClusterMonitor, clientRoutes, Instruments } from '../src/index.ts';

/** Three members on virtual time, whose clients are counters that the test sets. */
function watched() {
  const world = new World({ wal: true });
  const parts = new Map(
    world.members.map((member) => {
      const part = { instruments: new Instruments(), busyShare: 0, busyMs: 0 };
      const busyMs = () => (part.busyMs += 1000 * part.busyShare);
      const options = { replica: member.replica, clock: world.time, ...part, busyMs };
      return [member, Object.assign(part, { monitor: new ClusterMonitor(options) })];
    }),
  );
  const leader = world.elect();
  world.time.advance(20_000);
  const [a, b] = world.followers() as [TestMember, TestMember];
  const audited: object[] = [];

  async function pass(seconds: number, each = (): void => {}): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      each();
      world.time.advance(1000);
      await nextIteration();
    }
  }

  async function answered<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    promise.catch(() => {}).finally(() => (isSettled = true));
    while (!isSettled) {
      await nextIteration();
      world.time.advance(10);
    }
    return promise;
  }

  function connect(member: TestMember, host: string, port: number, description = {}): Client {
    const connection = { protocol: 'redis', host, port, describe: () => description };
    const client = member.replica.clients!.connect({ ...connection, close: () => client.end() });
    return client;
  }

  const monitor = (member: TestMember) => parts.get(member)!.monitor;
  return {
    world,
    leader,
    a,
    b,
    parts,
    pass,
    connect,
    audited,
    monitor,
    list: (search = '') => answered(monitor(a).clients!.list({ search, limit: 10 })),
    identify: (lease: number) => answered(monitor(a).clients!.identify([{ lease }])),
    close(body: object) {
      const [, route] = clientRoutes(a.replica, monitor(a).clients!, [{ name: 'redis' }]);
      const call = { body, request: { socket: {} }, audit: (act) => audited.push(act) };
      return answered(route!.answer(call));
    },
    alarms: (member: TestMember) => monitor(member).view().alarms,
  };
}

describe('the list of clients', () => {
  it('has those of all members, the most costly of the last minute first', async () => {
    const { leader, a, b, connect, pass, list } = watched();
    const early = connect(leader, '10.0.0.1', 1);
    Object.assign(early, { workMs: 9000, requests: 900 });
    await pass(70);
    Object.assign(early, { workMs: 9100, requests: 905 });
    const busy = connect(b, '::ffff:10.0.0.2', 2, { user: 'pay', name: 'caf\xc3\xa9\xff' });
    Object.assign(busy, { workMs: 600, bytesIn: 7, watches: 3 });
    for (const port of [3, 4, 5]) {
      const brief = connect(a, '10.0.0.3', port);
      Object.assign(brief, { workMs: 100, requests: 1 }).end();
    }
    const { clients, total, missing } = await list();
    expect({ total, missing }).toEqual({ total: 3, missing: [] });
    expect(clients).toMatchObject([
      {
        member: `n${b.id}`,
        host: '10.0.0.2',
        user: 'pay',
        name: 'café\\xff',
        watches: 3,
        share: 0.6,
      },
      { host: '10.0.0.3', closedConnections: 3, requests: 3, share: 0.3 },
      { host: '10.0.0.1', requests: 5, workMs: 100, share: 0.1 },
    ]);
    expect((await list('pay')).clients).toMatchObject([{ port: 2, share: 0.6 }]);
    await pass(70);
    expect((await list()).clients.map(({ workMs }) => workMs)).toEqual([0, 0]);
  });

  it('names a member that is down, and one that does not answer', async () => {
    const { world, leader, b, monitor, pass, list } = watched();
    monitor(leader).clients!.calls.close();
    world.kill(b);
    monitor(b).close();
    await pass(5);
    expect((await list()).missing).toEqual(
      expect.arrayContaining([
        { member: `n${leader.id}`, reason: 'did not answer' },
        { member: `n${b.id}`, reason: 'is not connected' },
      ]),
    );
  });

  it('finds the client that renews a lease at another member', async () => {
    const { b, connect, identify } = watched();
    connect(b, '10.0.0.2', 2, { leases: [7], library: 'kazoo' });
    expect((await identify(7)).clients).toMatchObject([{ member: `n${b.id}`, library: 'kazoo' }]);
    expect((await identify(8)).clients).toEqual([undefined]);
  });
});

describe('closing clients', () => {
  it('ends one by its id or port, or all of an address at every member, and is audited', async () => {
    const { leader, a, b, connect, list, close, audited } = watched();
    const clients = [leader, a, b, b].map((member, at) => connect(member, '2001:db8::1', at + 1));
    const other = connect(b, '10.0.0.9', 1);
    const ended = () => [...clients, other].map(({ hasEnded }) => hasEnded);
    const [{ id }] = (await list(']:4')).clients;
    expect(await close({ client: id })).toEqual({ closed: 1, missing: [] });
    expect(await close({ client: '[2001:db8::1]:2' })).toEqual({ closed: 1, missing: [] });
    expect(ended()).toEqual([false, true, false, true, false]);
    await close({ client: '2001:DB8:0::1', reason: 'floods' });
    expect(ended()).toEqual([true, true, true, true, false]);
    expect(audited).toHaveLength(3);
    expect(audited[2]).toEqual({
      action: 'close clients',
      subject: '2001:DB8:0::1 (2 closed)',
      reason: 'floods',
    });

    for (const client of [undefined, '', '*', 'worker-7', 7, '10.0.0.9:x']) {
      await expect(close({ client })).rejects.toMatchObject({ status: 400 });
    }
    for (const body of [{ client: id }, { client: '10.0.0.9', protocol: 'admin' }]) {
      await expect(close(body)).rejects.toMatchObject({ status: 404 });
    }
    expect(other.hasEnded).toBe(false);
  });
});

describe('alarms about load', () => {
  const hold = (client: Client, workMs: number) => () => {
    client.flowThrottled(0);
    client.flowResumed(900);
    client.workMs += workMs;
  };

  it.each(['10.0.0.2', '10.0.0.3'])(
    'name a client that is held for one at %s, once',
    async (host) => {
      const { a, b, connect, pass, alarms, monitor } = watched();
      const noisy = connect(b, '10.0.0.2', 2, { name: 'batch\n\x1b[2J' });
      const quiet = connect(b, host, 3);
      const both = () => {
        hold(noisy, 800)();
        quiet.workMs++;
      };
      await pass(4, both);
      expect(alarms(a)).toEqual([]);
      await pass(40, both);
      const reason = `n${b.id} is slowing down the redis client at 10.0.0.2:2 (name "batch\\n\\u001b[2J")`;
      expect(alarms(a)).toMatchObject([
        { id: 'client-held', reason: expect.stringContaining(reason) },
      ]);
      const lines = monitor(b).eventsAfter(0);
      expect(lines.filter(({ text }) => text.includes('10.0.0.2'))).toHaveLength(1);
      await pass(20);
      expect(alarms(a)).toEqual([]);
    },
  );

  it('do not blame a tenant for the many connections of another at its address', async () => {
    const { a, connect, pass, alarms } = watched();
    const crowd = [2, 3, 4, 5].map((port) => connect(a, '10.0.0.2', port));
    const neighbour = connect(a, '10.0.0.2', 9);
    for (const client of crowd) client.tenant = 'crowd';
    neighbour.tenant = 'neighbour';
    await pass(30, () => {
      for (const client of crowd) hold(client, client === crowd[0] ? 100 : 5)();
      neighbour.workMs += 200;
    });
    expect(alarms(a)).toMatchObject([{ reason: expect.stringContaining('10.0.0.2:2 ') }]);
  });

  it('do not blame a client that only waits for a slow log', async () => {
    const { a, connect, pass, alarms } = watched();
    const holds = ['10.0.0.2', '10.0.0.3'].map((host) => hold(connect(a, host, 2), 1));
    await pass(30, () => holds.map((one) => one()));
    expect(alarms(a)).toEqual([]);
  });

  it('do not blame the only client of a member that lacks CPU', async () => {
    const { a, connect, pass, alarms } = watched();
    const pool = [2, 3].map((port) => hold(connect(a, '10.0.0.2', port), 400));
    await pass(30, () => pool.map((one) => one()));
    expect(alarms(a)).toEqual([]);
  });

  it('tell overload from a slow disk', async () => {
    const { a, b, parts, pass, alarms } = watched();
    const part = parts.get(b)!;
    part.instruments.slowSyncs = 5;
    await pass(5);
    expect(alarms(a)).toMatchObject([{ id: 'disk-slow' }]);
    part.busyShare = 0.97;
    await pass(5);
    expect(alarms(a)).toMatchObject([{ id: 'overloaded', command: 'lockstep clients' }]);
    expect(JSON.stringify(alarms(a))).not.toMatch(/disk/);
  });

  it.each(['a', 'leader'] as const)(
    'do not blame disks for a stall while %s is overloaded',
    async (who) => {
      const cluster = watched();
      const { a, parts, pass, alarms } = cluster;
      const status = a.replica.status.bind(a.replica);
      a.replica.status = () => ({ ...status(), stalledMs: 7000 });
      expect(alarms(a)).toMatchObject([
        { id: 'stalled', remedy: expect.stringContaining('disks') },
      ]);
      parts.get(cluster[who])!.busyShare = 1;
      await pass(5);
      const reason = expect.stringContaining(`n${cluster[who].id} is overloaded`);
      expect(alarms(a)).toMatchObject([{ id: 'stalled', reason }]);
      expect(JSON.stringify(alarms(a))).not.toMatch(/disk/);
    },
  );
});
