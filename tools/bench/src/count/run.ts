// Runs one row: starts the counted process, and steps it while the clients take their locks.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { etcdApi } from '@lockstep/adapter-etcd';
import { buildSync } from 'esbuild';
import { CONTROL_FD, Order, type Plan, Report } from './control.ts';
import { GrpcClient } from './grpc-client.ts';
import { type Lock, type Protocol, RECIPES } from './recipes.ts';

export interface Row {
  readonly protocol: Protocol;
  readonly clients: number;
  /** Only for ZooKeeper. By default each client has its own. */
  readonly sessions?: number;
  readonly isShared: boolean;
  readonly stepMs: number;
  /** As many again come first, and are not counted. */
  readonly cycles: number;
}

export interface Setting {
  readonly main: string;
  readonly directory: string;
  readonly port: number;
  /** The command that starts Node.js. */
  readonly node: readonly string[];
}

export interface Counted {
  readonly cycles: number;
  readonly steps: number;
  readonly entries: number;
  readonly allocatedBytes: number;
  readonly cpuMicros: number;
}

const PORTS = ['peer', 'etcd', 'zookeeper', 'redis', 'consul', 'admin'];
const MEMBERS = [0, 1, 2];
/** Long enough for an election, and for the feature level to rise. */
const SETTLE_STEPS = 500;
const STEPS_WITHOUT_CYCLE_MAX = 20_000;

const portOf = ({ port }: Setting, member: number, name: string): number =>
  port + 10 * member + PORTS.indexOf(name);

function flagsOf(setting: Setting, member: number): string[] {
  const address = (m: number, name: string): string => `127.0.0.1:${portOf(setting, m, name)}`;
  return [
    ...['--name', `n${member}`, '--data-dir', join(setting.directory, `n${member}`)],
    ...['--initial-cluster', MEMBERS.map((m) => `n${m}=${address(m, 'peer')}`).join()],
    ...PORTS.flatMap((name) => [`--listen-${name}`, address(member, name)]),
    ...['--log-level', 'error'],
  ];
}

/** Fewer entries than the counted half has: a client's writes need one each, as does a handover. */
const hashCheckEntriesOf = ({ cycles, clients, isShared }: Row): number =>
  Math.min(10_000, Math.ceil((1.5 * cycles) / (isShared ? 2 : clients)));

/** One client stays at the leader. More are spread over the members. */
async function openLocks(
  row: Row,
  open: (member: number, port: string) => Socket,
): Promise<Lock[]> {
  const statuses = await Promise.all(
    MEMBERS.map((m) => new GrpcClient(open(m, 'etcd')).call(etcdApi.MAINTENANCE.status, {})),
  );
  const leader = statuses.findIndex((status) => status.leader === status.header?.memberId);
  assert(leader >= 0, 'no leader was elected');
  const sockets = Array.from({ length: row.sessions ?? row.clients }, (_, i) =>
    open((leader + i) % MEMBERS.length, row.protocol),
  );
  return Promise.all(
    Array.from({ length: row.clients }, (_, i) => {
      const socket = sockets[i % sockets.length]!;
      const owner = `bench-client-${i}`;
      return RECIPES[row.protocol](socket, row.isShared ? 'bench-shared' : owner, owner);
    }),
  );
}

export async function runRow(row: Row, setting: Setting): Promise<Counted> {
  const outfile = join(setting.directory, 'members.cjs');
  const entryPoints = [join(import.meta.dirname, 'members.ts')];
  buildSync({ entryPoints, outfile, bundle: true, platform: 'node' });
  const members = MEMBERS.map((member) => flagsOf(setting, member));
  const hashCheckEntries = hashCheckEntriesOf(row);
  const plan: Plan = { main: setting.main, members, stepMs: row.stepMs, hashCheckEntries };
  const child = spawn(setting.node[0]!, [...setting.node.slice(1), outfile, JSON.stringify(plan)], {
    cwd: setting.directory,
    env: { PATH: process.env.PATH, UV_THREADPOOL_SIZE: '1', UV_USE_IO_URING: '0' },
    stdio: ['ignore', 'pipe', 'inherit', 'pipe'],
  });
  const fail = (error: Error): void => void child.emit('error', error);
  const sockets: Socket[] = [];
  const open = (member: number, name: string): Socket => {
    const port = portOf(setting, member, name);
    sockets.push(connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {}));
    return sockets.at(-1)!.on('close', () => last ?? fail(new Error('a connection closed')));
  };
  const now = { cycles: 0, steps: 0 };
  let first: typeof now | undefined;
  let last: typeof now | undefined;
  let sinceCycle = 0;
  let observer: GrpcClient | undefined;
  /** The log's index when the count began, and just before it ended. */
  const indexes: number[] = [];
  let isEnding = false;
  const noteIndex = (): void =>
    void observer!
      .call(etcdApi.MAINTENANCE.status, {})
      .then(({ raftIndex }) => indexes.push(raftIndex), fail);

  const firstCycle = Promise.withResolvers<void>();
  const cycle = async (lock: Lock, client: number): Promise<void> => {
    // Contenders of one session that started together would stay neighbours in the queue.
    if (client >= (row.sessions ?? row.clients)) await firstCycle.promise;
    while (last === undefined) {
      await lock.acquire();
      await lock.release();
      firstCycle.resolve();
      now.cycles += 1;
      sinceCycle = 0;
    }
  };
  const nextOrder = (): number => {
    if (first === undefined && now.cycles >= row.cycles) {
      first = { ...now };
      noteIndex();
      return Order.begin;
    }
    if (first !== undefined && !isEnding && now.cycles >= first.cycles + row.cycles) {
      isEnding = true;
      noteIndex();
    }
    if (indexes.length === 2) {
      last = { ...now };
      return Order.end;
    }
    return now.steps < SETTLE_STEPS ? Order.idle : Order.work;
  };
  const control = child.stdio[CONTROL_FD] as Socket;
  control.on('error', fail).on('data', ([report]: Buffer) => {
    if (++sinceCycle > STEPS_WITHOUT_CYCLE_MAX) fail(new Error('the clients make no progress'));
    if (report === Report.serving && ++now.steps === SETTLE_STEPS) {
      observer = new GrpcClient(open(0, 'etcd'));
      openLocks(row, open)
        .then((locks) => Promise.all(locks.map(cycle)))
        .catch(fail);
    }
    // By then the clients have read every reply, and have answered it.
    setImmediate(() =>
      setImmediate(() => setImmediate(() => control.write(Buffer.of(nextOrder())))),
    );
  });

  try {
    const [output] = await Promise.all([text(child.stdout!), once(child, 'close')]);
    const allocatedBytes = Number(/^allocated (\d+)$/m.exec(output)?.[1]);
    assert(first && last && allocatedBytes > 0, `the members ended early\n${output}`);
    const checks = indexes.map((index) => Math.floor(index / hashCheckEntries));
    assert(checks[1]! > checks[0]!, 'the count spans no hash check; raise --scale');
    return {
      cycles: last.cycles - first.cycles,
      steps: last.steps - first.steps,
      entries: indexes[1]! - indexes[0]!,
      allocatedBytes,
      cpuMicros: Number(/^processor (\d+)$/m.exec(output)?.[1]),
    };
  } finally {
    child.on('error', () => {}).kill('SIGKILL');
    for (const socket of sockets) socket.destroy();
  }
}
