// The servers that a benchmark compares. They start through the launchers of the tests.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, MAIN, type Member, type Surroundings } from '../../../test/support/cluster.ts';
import { accepts, type Launch, Server } from '../../../test/support/launcher.ts';
import * as original from '../../../test/support/originals.ts';
import { freePort, freePorts } from '../../../test/support/ports.ts';
import { pass, until } from '../../../test/support/until.ts';
import { SocketClient } from '../../../test/support/zookeeper.ts';
import type { Protocol } from '../../checker/src/index.ts';

/** One server. It keeps its files from one start to the next. */
export type Process = Pick<Server, 'pid' | 'signal' | 'halt'> & { start(): unknown };

export interface Side {
  readonly name: string;
  readonly processes: readonly Process[];
  /** Only Lockstep has it. */
  readonly cluster?: Cluster;
  /** The index of the leader's process. */
  leader(): Promise<number>;
  /** The client ports of all servers, the leader's first. */
  ports(protocol: Protocol): Promise<readonly number[]>;
  stop(): Promise<void>;
}

export const pidsOf = ({ processes }: Side): number[] => processes.flatMap(({ pid }) => pid ?? []);

/** The CPU time of a process or thread, by its folder in /proc. NaN on systems other than Linux. */
export function cpuMsOf(folder: string): number {
  try {
    // Skip the name, which may contain anything. User and system time are in 1/100 s.
    const fields = readFileSync(`/proc/${folder}/stat`, 'utf8').split(') ').at(-1)!.split(' ');
    return (Number(fields[11]) + Number(fields[12])) * 10;
  } catch {
    return Number.NaN;
  }
}

export const cpuMs = (side: Side): number =>
  pidsOf(side).reduce((sum, pid) => sum + cpuMsOf(`${pid}`), 0);

/** NaN for a baseline: only Lockstep does its work on the main thread. */
export const mainThreadsMs = (side: Side): number[] =>
  pidsOf(side).map((pid) => (side.cluster ? cpuMsOf(`${pid}/task/${pid}`) : Number.NaN));

const rotate = (ports: readonly number[], first: number): number[] => [
  ...ports.slice(first),
  ...ports.slice(0, first),
];

export interface LockstepSettings extends Pick<Surroundings, 'main' | 'nodeArgs' | 'peerProxy'> {
  readonly members?: number;
  readonly flags?: readonly string[];
  readonly opensConsul?: boolean;
}

const processOf = (member: Member): Process => ({
  get pid() {
    return member.running ? member.pid : undefined;
  },
  start: () => member.start(),
  signal: (signal) => member.signal(signal),
  halt: (signal) => member.stop(signal),
});

/** Three members with data on disk, unless the settings say otherwise. */
export async function startLockstep(settings: LockstepSettings = {}): Promise<Required<Side>> {
  const { members = 3, flags = [], main = MAIN, opensConsul } = settings;
  const consul = await freePorts(members);
  const env = (name: string): NodeJS.ProcessEnv => ({
    // Users' tokens come from the clock, and so are longer.
    LOCKSTEP_COUNT_FROM_ONE: undefined,
    ...(opensConsul && {
      LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consul[Number(name.slice(1)) - 1]}`,
    }),
  });
  const cluster = await Cluster.start(members, ['--log-level=warn', ...flags], {
    ...settings,
    main,
    env,
  });
  const leader = async (): Promise<number> => cluster.members.indexOf(await cluster.leader());
  const portsOf = (protocol: Protocol): number[] =>
    protocol === 'consul' ? consul : cluster.members.map(({ ports }) => ports[protocol]);
  return {
    name: 'lockstep',
    processes: cluster.members.map(processOf),
    cluster,
    leader,
    ports: async (protocol) => rotate(portsOf(protocol), await leader()),
    async stop() {
      // A clean stop lets the members write their profiles.
      const stopped = Promise.all(cluster.members.map((member) => member.stop('SIGTERM')));
      await Promise.race([stopped, pass(6000)]);
      await cluster.stop();
    },
  };
}

/** Waits until each server listens on its port, and one leads. */
async function startAll(
  name: string,
  ports: readonly number[],
  launch: (port: number, index: number) => Launch,
  leads: (port: number) => Promise<boolean> = async () => true,
): Promise<Side> {
  const processes = await Promise.all(
    ports.map((port, i) => new Server(launch(port, i)).serve(() => accepts(port))),
  );
  async function leader(): Promise<number> {
    let answers: boolean[] = [];
    const isFound = async (): Promise<boolean> => {
      answers = await Promise.all(ports.map((port) => leads(port).catch(() => false)));
      return answers.includes(true);
    };
    await until(isFound, 60_000, () => `${name} has no leader`);
    return answers.indexOf(true);
  }
  await leader();
  return {
    name,
    processes,
    leader,
    ports: async () => rotate(ports, await leader()),
    stop: async () => void (await Promise.all(processes.map((server) => server.stop()))),
  };
}

async function etcd(count = 3): Promise<Side> {
  // The script builds the current etcd, unless it is there.
  const script = join(import.meta.dirname, '../../../test/interop/build-etcd.sh');
  const program = execFileSync('bash', [script], { encoding: 'utf8' }).split('\n')[0]!;
  const url = (port: number): string => `http://127.0.0.1:${port}`;
  const [peers, flags] = [(await freePorts(count)).map(url), ['--log-level=error']];
  const launch = (port: number, node: number): Launch =>
    original.etcd({ program, client: url(port), peer: peers[node]!, peers, node, flags });
  return startAll('etcd', await freePorts(count), launch, async (port) =>
    /^etcd_server_is_leader 1$/m.test(await (await fetch(`${url(port)}/metrics`)).text()),
  );
}

/** A single server has room for a million znodes. */
async function zookeeper(count = 3): Promise<Side> {
  const classPath = '/usr/share/java/*:/etc/zookeeper/conf';
  const jvm = [count > 1 ? '-Xmx512m' : '-Xmx2g', '-Dzookeeper.root.logger=WARN,CONSOLE'];
  const [peers, elections] = [await freePorts(count), await freePorts(count)];
  const servers = peers.map((peer, i) => `server.${i + 1}=127.0.0.1:${peer}:${elections[i]}`);
  const timing = ['tickTime=2000', 'initLimit=10', 'syncLimit=5', 'maxClientCnxns=0'];
  const lines = count > 1 ? [...timing, ...servers] : [];
  const launch = (port: number, i: number): Launch =>
    original.zookeeper({ classPath, jvm, port, id: i + 1, lines });
  return startAll('zookeeper', await freePorts(count), launch, async (port) =>
    /Mode: (leader|standalone)/.test(await SocketClient.word(`127.0.0.1:${port}`, 'srvr')),
  );
}

/** One server that syncs every write, the nearest Redis has to a durable lock. */
async function redis(): Promise<Side> {
  const flags = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  return startAll('redis', [await freePort()], (port) => original.redis({ port, flags }));
}

export const BASELINES = { etcd, zookeeper, redis };
