// @module-tag search

import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { hasZooKeeper, RealZooKeeper } from '../interop/zookeeper/real-zookeeper.ts';
import { Cluster } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { cpuSeconds, residentMebibytes } from '../support/process-figures.ts';
import { isLong } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

/**
 * The ZooKeeper adapter at the sizes it is made for. LOCKSTEP_SCALE takes a part of them: 0.1 is a
 * quick look, LOCKSTEP_HELD_MS another time for which sessions are held. All of it needs
 * `ulimit -n 65536`, or 20000 where members that die come back.
 */
const SCALE = Number(process.env.LOCKSTEP_SCALE ?? 1);
const SESSIONS = 50_000 * SCALE;
const SESSION_TIMEOUT_MS = 30_000;
const HELD_MS = Number(process.env.LOCKSTEP_HELD_MS ?? 600_000 * SCALE);
const WATCHES = 100_000 * SCALE;
const EVENTS = 10_000 * SCALE;
const NODES = 1_000_000 * SCALE;
const NODES_PER_PARENT = 1000;
const CHILDREN = 100_000 * SCALE;
const LISTINGS = 20;
/** One process has no more files than that where nobody has raised the limit. */
const SESSIONS_PER_HOLDER = 15_000;
const MINUTE_MS = 60_000;

const HOLDER = fileURLToPath(new URL('./session-holder.ts', import.meta.url));

interface Held {
  readonly connected: number;
  readonly lost: number;
  readonly reconnects: number;
}

/** Opens sessions in a process of its own, which ends with the test. */
async function hold(ports: readonly number[], count: number): Promise<ChildProcess> {
  const execArgv = ['--conditions=@lockstep/source'];
  const args = [ports.join(','), String(count), String(SESSION_TIMEOUT_MS)];
  const child = fork(HOLDER, args, { execArgv });
  onTestFinished(() => void child.kill());
  await once(child, 'message');
  return child;
}

/** Opens all sessions, in as many processes as that takes. */
async function holdAll({ members }: Cluster): Promise<ChildProcess[]> {
  const ports = members.map(({ ports }) => ports.zookeeper);
  const holders: ChildProcess[] = [];
  for (let left = SESSIONS; left > 0; left -= SESSIONS_PER_HOLDER) {
    holders.push(await hold(ports, Math.min(left, SESSIONS_PER_HOLDER)));
  }
  return holders;
}

async function reportOf(holder: ChildProcess): Promise<Held> {
  const told = once(holder, 'message');
  holder.send('how are they?');
  const [held] = await told;
  return held as Held;
}

async function sumsOf(holders: readonly ChildProcess[]): Promise<(key: keyof Held) => number> {
  const reports = await Promise.all(holders.map(reportOf));
  return (key) => reports.reduce((total, each) => total + each[key], 0);
}

const nodeAt = (parent: string, number: number): string =>
  `${parent}/node-${String(number).padStart(10, '0')}`;

/** Creates nodes of 100 bytes, a thousand at a time. */
async function fill(client: ZooKeeper, parent: string, count: number): Promise<void> {
  await client.call(Op.create, body.create(parent, ''));
  const data = 'd'.repeat(100);
  for (let made = 0; made < count; made += NODES_PER_PARENT) {
    const replies = await Promise.all(
      Array.from({ length: Math.min(NODES_PER_PARENT, count - made) }, (_, i) => {
        return client.call(Op.create, body.create(nodeAt(parent, made + i), data));
      }),
    );
    expect(replies.filter(({ error }) => error !== 0)).toEqual([]);
    client.frames.length = 0;
  }
}

/** The longest that another client's pings wait, one behind the other, while `/many` is listed. */
async function stallOfListing(port: number, other: ZooKeeper): Promise<number> {
  const lister = await ZooKeeper.open(port, 40_000);
  // Only counted: putting megabytes together would stall this process instead.
  let bytesLeft: number | undefined;
  lister.takeSocket().on('data', (chunk: Buffer) => {
    bytesLeft = (bytesLeft ?? 4 + chunk.readInt32BE(0)) - chunk.length;
  });
  let longestMs = 0;
  let lastAt = performance.now();
  lister.write(lister.encode(Op.getChildren, body.read('/many')).frame);
  while (bytesLeft !== 0 && !lister.closed) {
    await other.call(Op.ping, body.none());
    const now = performance.now();
    longestMs = Math.max(longestMs, now - lastAt);
    lastAt = now;
  }
  expect(bytesLeft).toBe(0);
  lister.close();
  return longestMs;
}

describe.runIf(isLong)('the ZooKeeper adapter at full size', () => {
  let cluster: Cluster | undefined;
  const start = async (members: number): Promise<Cluster> => {
    cluster = await Cluster.start(members);
    return cluster;
  };
  afterEach(async () => {
    await cluster?.stop();
  });

  it(
    `${SESSIONS} sessions on three members: none is lost`,
    async () => {
      const { members } = await start(3);
      const holders = await holdAll(cluster!);
      const pids = [...members, ...holders].map(({ pid }) => pid ?? 0);
      const before = pids.map(cpuSeconds);
      const startedAt = performance.now();
      await pass(HELD_MS);
      const seconds = (performance.now() - startedAt) / 1000;
      const shares = pids.map((pid, i) => (cpuSeconds(pid) - (before[i] ?? 0)) / seconds);
      const sum = await sumsOf(holders);
      const percent = (some: readonly number[]) =>
        some.map((share) => `${(share * 100).toFixed(0)} %`).join(', ');
      console.log(
        `${SESSIONS} sessions for ${seconds.toFixed(0)} s: ${sum('lost')} lost, ` +
          `${sum('reconnects')} reconnects; members ${percent(shares.slice(0, members.length))} ` +
          `of a core, generators ${percent(shares.slice(members.length))}, memory ` +
          `${members.map(({ pid }) => residentMebibytes(pid).toFixed(0)).join(', ')} MiB`,
      );
      expect(sum('lost')).toBe(0);
      expect(sum('connected')).toBe(SESSIONS);
      reportFigure(
        'ZooKeeper sessions kept alive: cores',
        Math.max(...shares.slice(0, members.length)),
      );
    },
    HELD_MS + 20 * MINUTE_MS,
  );

  it(
    `${SESSIONS} sessions: none is lost when the leader is killed`,
    async () => {
      const running = await start(3);
      const holders = await holdAll(running);
      const leader = await running.leader();
      const startedAt = performance.now();
      await leader.stop();
      leader.start();
      const isWhole = async (): Promise<boolean> => {
        const sum = await sumsOf(holders);
        expect(sum('lost')).toBe(0);
        return sum('reconnects') > 0 && sum('connected') === SESSIONS;
      };
      await until(isWhole, 2 * MINUTE_MS);
      const seconds = (performance.now() - startedAt) / 1000;
      console.log(
        `${SESSIONS} sessions: all attached ${seconds.toFixed(1)} s after the leader died`,
      );
    },
    20 * MINUTE_MS,
  );

  it(
    `${WATCHES} watches on a member: an event costs those it concerns`,
    async () => {
      const [member] = (await start(1)).members;
      const writer = await ZooKeeper.open(member!.ports.zookeeper, 40_000);
      const create = async (parent: string): Promise<number> => {
        const before = cpuSeconds(member!.pid);
        await fill(writer, parent, EVENTS);
        return ((cpuSeconds(member!.pid) - before) / EVENTS) * 1000;
      };
      await create('/warm');
      const aloneMs = await create('/alone');
      const watcher = await ZooKeeper.open(member!.ports.zookeeper, 40_000);
      for (let i = 0; i < WATCHES; i += 1000) {
        const some = Array.from({ length: 1000 }, (_, j) => nodeAt('/watched', i + j));
        await Promise.all(some.map((path) => watcher.call(Op.exists, body.read(path, true))));
      }
      watcher.frames.length = 0;
      const watchedMs = await create('/watched');
      await watcher.call(Op.sync, body.path('/'));
      console.log(
        `${WATCHES} watches: a create costs ${aloneMs.toFixed(3)} ms of CPU, ` +
          `one that a watch waits for ${watchedMs.toFixed(3)} ms`,
      );
      expect(watcher.frames.filter(({ xid }) => xid === -1)).toHaveLength(EVENTS);
      reportFigure('ZooKeeper watch: CPU for an event, ms', watchedMs - aloneMs);
      for (const client of [watcher, writer]) client.close();
    },
    10 * MINUTE_MS,
  );

  it(
    `a node with ${CHILDREN} children is listed whole`,
    async () => {
      const [member] = (await start(1)).members;
      const client = await ZooKeeper.open(member!.ports.zookeeper, 40_000);
      await fill(client, '/many', CHILDREN);
      const stallsMs: number[] = [];
      for (let i = 0; i < LISTINGS; i++) {
        stallsMs.push(await stallOfListing(member!.ports.zookeeper, client));
        // Nothing that the member remembers of one listing is true of the next.
        await client.call(Op.create, body.create(`/many/more-${i}`, ''));
      }
      expect(await client.children('/many')).toHaveLength(CHILDREN + LISTINGS);
      console.log(`${CHILDREN} children: stalls of ${stallsMs.map(Math.round).join(', ')} ms`);
      reportFigure('ZooKeeper children listed: longest stall, ms', Math.max(...stallsMs));
      client.close();
    },
    10 * MINUTE_MS,
  );

  it(
    `${NODES} nodes of 100 bytes: memory, also after a restart`,
    async () => {
      expect(hasZooKeeper['3.9'], 'ZooKeeper 3.9 is the measure: .ci/install-clients').toBe(true);
      const [member] = (await start(1)).members;
      const client = await ZooKeeper.open(member!.ports.zookeeper, 40_000);
      const fillAll = async (into: ZooKeeper): Promise<void> => {
        const parents = Math.ceil(NODES / NODES_PER_PARENT);
        for (let i = 0; i < parents; i++) await fill(into, `/p${i}`, NODES_PER_PARENT);
      };
      await fillAll(client);
      client.close();
      const filled = residentMebibytes(member!.pid);
      await member!.stop('SIGTERM');
      const startedAt = performance.now();
      member!.start();
      await cluster?.allHealthy(5 * MINUTE_MS);
      const seconds = (performance.now() - startedAt) / 1000;
      const loaded = residentMebibytes(member!.pid);
      const work = cpuSeconds(member!.pid);
      const theirs = await memoryOfZooKeeper(fillAll);
      console.log(
        `${NODES} nodes: ${filled.toFixed(0)} MiB, after a restart of ${seconds.toFixed(1)} s ` +
          `(${work.toFixed(1)} s of CPU) ` +
          `${loaded.toFixed(0)} MiB; ZooKeeper 3.9 with -Xmx${HEAP} ${theirs.toFixed(0)} MiB`,
      );
      if (NODES >= 500_000) expect(member!.output).toContain('loading the state: ');
      reportFigure('a million ZooKeeper nodes: restart, s', seconds);
      // A small part of the nodes weighs less than the process around them.
      if (NODES < 500_000) return;
      expect(filled).toBeLessThan(theirs);
      expect(loaded).toBeLessThan(theirs);
    },
    40 * MINUTE_MS,
  );
});

const HEAP = '2g';

/** The same nodes in a real one, after a full collection. */
async function memoryOfZooKeeper(fillAll: (client: ZooKeeper) => Promise<void>): Promise<number> {
  const real = await RealZooKeeper.start('3.9', HEAP);
  const client = await ZooKeeper.open(Number(real.address.split(':')[1]), 10_000);
  await fillAll(client);
  client.close();
  execFileSync('jcmd', [String(real.pid), 'GC.run']);
  const size = residentMebibytes(real.pid);
  await real.stop();
  return size;
}
