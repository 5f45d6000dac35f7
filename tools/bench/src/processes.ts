import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { accepts, type Launch, Server } from '../../../test/support/launcher.ts';
import * as original from '../../../test/support/originals.ts';
import { pass, until } from '../../../test/support/until.ts';

/** Servers of one kind, started for a run and stopped by `stop`. */
export interface Servers {
  readonly name: string;
  readonly ports: readonly number[];
  readonly group: ServerGroup;
  /** Processor time that its processes have taken so far. */
  cpuMs(): number;
  /** The same for each process's main thread. Only Lockstep does its work there. */
  mainThreadsMs?(): number[];
  stop(): Promise<void>;
}

/** The CPU time of a process or thread, by its folder in /proc. NaN on systems other than Linux. */
export function cpuMsOf(folder: string): number {
  try {
    // Skip the name, which may contain anything. User and system time are in 1/100 s.
    const fields =
      readFileSync(`/proc/${folder}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return (Number(fields[11]) + Number(fields[12])) * 10;
  } catch {
    return Number.NaN;
  }
}

/** How the members of a cluster reach each other. */
export interface Network {
  /** The port at which the other members reach the one that listens on `peerPort`. */
  reach(peerPort: number): number;
  /** Files for TLS between members and on the etcd port. Only Lockstep and etcd use them. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export const LOOPBACK: Network = { reach: (peerPort) => peerPort };

/** Each member of a cluster has ten ports, of which the first is for replication. */
export const peerPorts = (base: number): number[] => [base, base + 10, base + 20];

/** Lockstep and etcd have the same flags. Members present certificates, and clients do not. */
function tlsFlags({ tls }: Network): string[] {
  if (tls === undefined) return [];
  return [
    ...['--cert-file', tls.cert, '--key-file', tls.key],
    ...['--peer-cert-file', tls.cert, '--peer-key-file', tls.key],
    ...['--peer-trusted-ca-file', tls.ca, '--peer-client-cert-auth'],
  ];
}

/** The servers of one side. */
export class ServerGroup {
  /** For the caller's files. Each server has its own directory. */
  readonly directory: string = mkdtempSync(join(tmpdir(), 'lockstep-bench-'));
  readonly #servers: Server[] = [];

  /** Adds a server without starting it. */
  add(launch: Launch): Server {
    this.#servers.push(new Server(launch));
    return this.#servers.at(-1)!;
  }

  /** Returns the process id. */
  start(command: string, args: readonly string[]): number | undefined {
    return this.add(() => ({ command: [command, ...args] })).start().pid;
  }

  /** Signals a process, by its order of start. Except for SIGSTOP, waits until it has exited. */
  async signal(index: number, signal: NodeJS.Signals): Promise<void> {
    const server = this.#servers[index]!;
    if (signal === 'SIGSTOP') return server.signal(signal);
    if (await endsWithin(server, signal, 60_000)) return;
    throw new Error(`server ${index + 1} still ran 60 s after ${signal}`);
  }

  /** Kills a process if it still runs, and starts it again with its files. */
  async restart(index: number): Promise<void> {
    await this.signal(index, 'SIGKILL');
    this.#servers[index]!.start();
  }

  get pids(): number[] {
    return this.#servers.flatMap(({ pid }) => pid ?? []);
  }

  cpuMs(): number {
    return this.#servers.reduce((sum, { pid }) => sum + cpuMsOf(`${pid}`), 0);
  }

  mainThreadsMs(): number[] {
    return this.#servers.map(({ pid }) => cpuMsOf(`${pid}/task/${pid}`));
  }

  /** Ends the processes gracefully, so that they write their profiles, and keeps their files. */
  async halt(): Promise<void> {
    await Promise.all(this.#servers.map((server) => endsWithin(server, 'SIGTERM', 6000)));
  }

  async stop(): Promise<void> {
    await this.halt();
    await Promise.all(this.#servers.map((server) => server.stop()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Kills the server if it is late. */
async function endsWithin(server: Server, signal: NodeJS.Signals, ms: number): Promise<boolean> {
  const start = performance.now();
  const timer = setTimeout(() => server.signal('SIGKILL'), ms);
  await server.halt(signal);
  clearTimeout(timer);
  return performance.now() - start < ms;
}

function controlsOf(group: ServerGroup): Pick<Servers, 'group' | 'cpuMs' | 'stop'> {
  return { group, cpuMs: () => group.cpuMs(), stop: () => group.stop() };
}

/** Resolves when something listens on the port. */
export function waitForPort(port: number, withinMs = 180_000): Promise<void> {
  const describe = (): string => `nothing listens on ${port}`;
  return until(() => accepts(port), withinMs, describe);
}

/** Starts the servers, and waits until each listens on its port and `settleMs` have passed. */
async function startAll(
  name: string,
  ports: readonly number[],
  launch: (port: number, index: number) => Launch,
  settleMs = 0,
): Promise<Servers> {
  const group = new ServerGroup();
  await Promise.all(ports.map((port, i) => group.add(launch(port, i)).serve(() => accepts(port))));
  await pass(settleMs);
  return { name, ports, ...controlsOf(group) };
}

export const LOCKSTEP = fileURLToPath(
  new URL('../../../apps/lockstep/dist/main.js', import.meta.url),
);

export interface LockstepServers extends Servers {
  readonly etcd: readonly number[];
  readonly zookeeper: readonly number[];
  readonly redis: readonly number[];
  readonly admin: readonly number[];
  /** These ports are open only with `opensConsul`. */
  readonly consul: readonly number[];
}

/** Three members with data on disk. Extra node flags (`--cpu-prof`) go to every member. */
export async function startLockstep(
  base: number,
  nodeArgs: readonly string[],
  flags: readonly string[] = [],
  main: string = LOCKSTEP,
  opensConsul = false,
  network: Network = LOOPBACK,
): Promise<LockstepServers> {
  const group = new ServerGroup();
  const port = (member: number, offset: number): number => base + member * 10 + offset;
  const members = [0, 1, 2];
  const peer = (member: number): string => `127.0.0.1:${network.reach(port(member, 0))}`;
  const cluster = members.map((m) => `n${m + 1}=${peer(m)}`).join(',');
  for (const m of members) {
    const listeners = ['peer', 'etcd', 'zookeeper', 'redis', 'admin'].flatMap((name, i) => [
      `--listen-${name}`,
      `127.0.0.1:${port(m, i)}`,
    ]);
    if (opensConsul) listeners.push('--listen-consul', `127.0.0.1:${port(m, 5)}`);
    const name = `n${m + 1}`;
    const where = ['--name', name, '--data-dir', join(group.directory, name)];
    group.start(process.execPath, [
      ...[...nodeArgs, main, 'serve', ...where, '--initial-cluster', cluster, ...listeners],
      ...['--advertise-peer', peer(m), ...tlsFlags(network), '--log-level', 'warn', ...flags],
    ]);
  }
  const portsOf = (offset: number): number[] => members.map((m) => port(m, offset));
  await Promise.all(
    [1, 2, 3, 4].flatMap((offset) => portsOf(offset).map((each) => waitForPort(each))),
  );
  await waitForHealth(portsOf(4));
  return {
    name: 'lockstep',
    ports: portsOf(0),
    etcd: portsOf(1),
    zookeeper: portsOf(2),
    redis: portsOf(3),
    admin: portsOf(4),
    consul: portsOf(5),
    mainThreadsMs: () => group.mainThreadsMs(),
    ...controlsOf(group),
  };
}

async function waitForHealth(admin: readonly number[]): Promise<void> {
  for (const port of admin) {
    const isHealthy = async (): Promise<boolean> =>
      (await fetch(`http://127.0.0.1:${port}/health`).catch(() => undefined))?.ok === true;
    await until(isHealthy, 100_000, () => `the member with admin port ${port} is not healthy`);
  }
}

/** Each member serves its metrics without TLS, on the port after its client port. */
export function startEtcd(
  base: number,
  program: string,
  network: Network = LOOPBACK,
): Promise<Servers> {
  const url = (port: number): string => `${network.tls ? 'https' : 'http'}://127.0.0.1:${port}`;
  const peers = peerPorts(base).map((port) => url(network.reach(port)));
  function launch(port: number, node: number): Launch {
    const metrics = `--listen-metrics-urls=http://127.0.0.1:${port + 1}`;
    const flags = [metrics, ...tlsFlags(network), '--log-level=error'];
    return original.etcd({ program, client: url(port), peer: url(port - 1), peers, node, flags });
  }
  return startAll('etcd', peerPorts(base + 1), launch, 2000);
}

export function startZooKeeper(base: number, network: Network = LOOPBACK): Promise<Servers> {
  const classPath = '/usr/share/java/*:/etc/zookeeper/conf';
  const log = ['-Dzookeeper.root.logger=WARN,CONSOLE', '-Dzookeeper.4lw.commands.whitelist=*'];
  function launch(port: number, own: number): Launch {
    // A server listens where its own line says, so each has its own view of the ensemble.
    const servers = peerPorts(base).map(
      (peer, i) =>
        `server.${i + 1}=127.0.0.1:${i === own ? peer : network.reach(peer)}:${peer + 1}`,
    );
    const lines = ['tickTime=2000', 'initLimit=10', 'syncLimit=5', 'maxClientCnxns=0', ...servers];
    return original.zookeeper({ classPath, jvm: ['-Xmx512m', ...log], port, id: own + 1, lines });
  }
  return startAll('zookeeper', peerPorts(base + 2), launch, 4000);
}

/** Three servers with data on disk. */
export function startConsul(base: number): Promise<Servers> {
  if (!existsSync(original.CONSUL)) throw new Error('Consul is missing; run .ci/install-clients');
  const settings = {
    bootstrap_expect: 3,
    retry_join: peerPorts(base + 2).map((port) => `127.0.0.1:${port}`),
    retry_interval: '200ms',
    limits: { http_max_conns_per_client: 1000 },
    log_level: 'warn',
  };
  return startAll('consul', peerPorts(base), (http) =>
    original.consul(`c${http}`, { http, server: http + 1, serf_lan: http + 2 }, settings),
  );
}

/** One server with room for a million znodes. */
export const standaloneZooKeeper = (port: number): Launch =>
  original.zookeeper({ classPath: '/usr/share/java/zookeeper.jar', jvm: ['-Xmx2g'], port });

/** The source of an import. */
export async function startStandaloneZooKeeper(
  port: number,
): Promise<Servers & { readonly dataDirectory: string }> {
  const group = new ServerGroup();
  const { directory } = await group.add(standaloneZooKeeper(port)).serve(() => accepts(port));
  const dataDirectory = join(directory, 'data');
  return { name: 'zookeeper', ports: [port], dataDirectory, ...controlsOf(group) };
}

/** Three processes that only replicate one record and write it durably. */
export async function startFloor(port: number): Promise<Servers> {
  const group = new ServerGroup();
  const script = fileURLToPath(new URL('./headline/floor.ts', import.meta.url));
  for (const ports of [[port + 1], [port + 2], [port, port + 1, port + 2]]) {
    group.start(process.execPath, [script, ...ports.map(String)]);
    await waitForPort(ports[0]!);
  }
  return { name: 'floor', ports: [port], ...controlsOf(group) };
}

/** One server that syncs every write, the nearest Redis has to a durable lock. */
export function startRedis(port: number): Promise<Servers> {
  const flags = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  return startAll('redis', [port], () => original.redis({ port, flags }));
}
