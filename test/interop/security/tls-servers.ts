// Starts etcd or Lockstep with the same TLS flags, and visits their TLS ports.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import { MAIN } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { memberEnvironment, spawnTied } from '../../support/processes.ts';
import { ETCD_NEWEST } from '../etcd-targets.ts';

export type Flags = Readonly<Record<string, string | undefined>>;

export interface Port {
  readonly name: string;
  readonly port: number;
  readonly request: string;
  readonly reply: RegExp;
}

export interface TlsServer {
  readonly ports: readonly Port[];
  /** False when it ended instead. */
  readonly started: Promise<boolean>;
  output(): string;
  stop(): Promise<void>;
}

export interface Start {
  readonly flags: Flags;
  readonly directory: string;
  /** Peer ports of further initial members. */
  readonly others?: readonly number[];
  readonly openFilesMax?: number;
}

const http = (name: string, port: number, path: string): Port => ({
  name,
  port,
  request: `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`,
  reply: /^HTTP\/1.1 200/,
});

const url = (port: number): string => `https://127.0.0.1:${port}`;

export async function startEtcd(start: Start): Promise<TlsServer> {
  const [client = 0, peer = 0] = await freePorts(2);
  const ports = [http('etcd', client, '/version'), http('peer', peer, '/version')];
  const args = [...argumentsOf(start, client, peer), '--unsafe-no-fsync'];
  return run([ETCD_NEWEST!, ...args], ports, /serving client traffic/);
}

export async function startLockstep(start: Start): Promise<TlsServer> {
  const [etcd = 0, peer = 0, redis = 0, zookeeper = 0, consul = 0, admin = 0] = await freePorts(6);
  const ports = [
    http('etcd', etcd, '/version'),
    http('peer', peer, '/members'),
    { name: 'Redis', port: redis, request: 'PING\r\n', reply: /^\+PONG/ },
    { name: 'ZooKeeper', port: zookeeper, request: 'ruok', reply: /^imok/ },
    http('Consul', consul, '/v1/status/leader'),
    http('admin', admin, '/livez'),
  ];
  const limit = ['sh', '-c', `ulimit -n ${start.openFilesMax} && exec "$@"`, 'sh'];
  const command = [
    ...(start.openFilesMax === undefined ? [] : limit),
    ...[process.execPath, MAIN, 'serve', ...argumentsOf(start, etcd, peer)],
    ...['--listen-redis=none', `--listen-redis-tls=127.0.0.1:${redis}`],
    ...['--listen-zookeeper=none', `--listen-zookeeper-tls=127.0.0.1:${zookeeper}`],
    ...[`--listen-consul=${url(consul)}`, `--listen-admin=${url(admin)}`],
  ];
  return run(command, ports, / is ready: /);
}

function argumentsOf({ flags, directory, others = [] }: Start, client: number, peer: number) {
  const all: Flags = {
    name: 'm0',
    'data-dir': mkdtempSync(join(directory, 'data-')),
    'listen-client-urls': url(client),
    'advertise-client-urls': url(client),
    'listen-peer-urls': url(peer),
    'initial-advertise-peer-urls': url(peer),
    'initial-cluster': [peer, ...others].map((port, i) => `m${i}=${url(port)}`).join(','),
    'heartbeat-interval': '20',
    'election-timeout': '200',
    ...flags,
  };
  return Object.entries(all).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}=${value}`],
  );
}

function run([file, ...args]: string[], ports: readonly Port[], ready: RegExp): TlsServer {
  const child: ChildProcess = spawnTied(file!, args, { env: memberEnvironment() });
  const closed = once(child, 'close');
  let output = '';
  const started = new Promise<boolean>((resolve) => {
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on('data', (chunk: Buffer) => {
        output = (output + chunk.toString()).slice(-50_000);
        if (ready.test(output)) resolve(true);
      });
    }
    void closed.then(() => resolve(false));
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await closed;
  };
  return { ports, started, output: () => output, stop };
}

export interface Visit {
  readonly outcome: 'served' | 'refused';
  readonly session: Buffer | undefined;
  readonly isResumed: boolean;
}

/** Sends the port's request, after a renegotiation if `renegotiates`. */
export function visit(to: Port, options: ConnectionOptions, renegotiates = false): Promise<Visit> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port: to.port, ...options });
    let [reply, isResumed] = ['', false];
    let session: Buffer | undefined;
    socket.once('secureConnect', () => {
      isResumed = socket.isSessionReused();
      if (renegotiates) socket.renegotiate({}, () => socket.write(to.request));
      else socket.write(to.request);
    });
    socket.on('session', (ticket) => {
      session = ticket;
    });
    socket.once('data', (bytes) => {
      reply = bytes.toString();
      socket.destroy();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () =>
      resolve({ outcome: to.reply.test(reply) ? 'served' : 'refused', session, isResumed }),
    );
  });
}
