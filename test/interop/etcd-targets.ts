import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '../../packages/model/src/features.ts';
import { Cluster } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS, which } from '../support/tools.ts';
import { until } from '../support/until.ts';

/** A cluster that etcdctl can talk to. */
export interface EtcdTarget {
  readonly endpoints: string;
  /** Of the server's process, where it has one of its own. */
  readonly pid?: number | undefined;
  close(): Promise<void>;
}

/** The reference server, when it is installed. */
export const ETCD = which('etcd');

/** The newest of a program that build-etcd.sh has made. */
function newest(program: string): string | undefined {
  const built = existsSync(TOOLS) ? readdirSync(TOOLS) : [];
  const order = new Intl.Collator('en', { numeric: true });
  const name = built
    .filter((file) => file.startsWith(`${program}-v`))
    .sort(order.compare)
    .at(-1);
  return name === undefined ? undefined : join(TOOLS, name);
}

/** The newest etcd, beside the system's. */
export const ETCD_NEWEST = newest('etcd');

export const ETCDCTL = which('etcdctl');
export const ETCDCTL_NEWEST = newest('etcdctl');

/** Every etcdctl found: the system's, and the newest. */
export function etcdctls(): string[] {
  return [ETCDCTL, ETCDCTL_NEWEST].filter((found) => found !== undefined);
}

/** Starts a fresh etcd: the only member, unless `flags`, which have the last word, say otherwise. */
export async function startReference(
  program = ETCD,
  flags: readonly string[] = [],
  port?: number,
): Promise<EtcdTarget> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-reference-'));
  const client = `http://127.0.0.1:${port ?? (await freePort())}`;
  const peer = `http://127.0.0.1:${await freePort()}`;
  const child = spawnTied(program!, [
    ...['--name', 'n1', '--data-dir', join(directory, 'data')],
    ...['--listen-client-urls', client, '--advertise-client-urls', client],
    ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
    ...['--initial-cluster', `n1=${peer}`, '--logger', 'zap'],
    ...flags,
  ]);
  const ended = new Promise((resolve) => child.once('close', resolve));
  // A learner answers nothing but what it knows itself.
  await healthy(child, `${client}/health${flags.includes('existing') ? '?serializable=true' : ''}`);
  return {
    endpoints: client.slice('http://'.length),
    pid: child.pid,
    async close() {
      child.kill('SIGKILL');
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

async function healthy(child: ChildProcess, url: string): Promise<void> {
  let log = '';
  child.stderr!.on('data', (bytes) => {
    log += bytes;
  });
  while (child.exitCode === null) {
    const answer = await fetch(url).catch(() => undefined);
    if (answer?.ok) return;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error(`etcd ended: ${log}`);
}

/** A fresh cluster of real members, asked through one that does, or does not, lead. */
async function startCluster(asked: Asked): Promise<EtcdTarget> {
  const cluster = await Cluster.start(asked === 'any' && !isLong ? 1 : 3);
  const leader = await cluster.leader();
  // Logins and more of what etcd has are refused until all members have told their release.
  await until(async () => {
    const views = await Promise.all(cluster.members.map((member) => member.status()));
    return views.every((view) => view?.self.featureLevel === FEATURE_LEVEL);
  }, 60_000);
  const [first, second] = cluster.members.filter((member) => member !== leader);
  const { ports } = { leader, follower: first!, 'other follower': second!, any: first ?? leader }[
    asked
  ];
  return { endpoints: `127.0.0.1:${ports.etcd}`, close: () => cluster.stop() };
}

export const MEMBERS = ['leader', 'follower', 'other follower'] as const;
/** `any`: replication is not what is tested, so only the long run starts more than one member. */
export type Asked = (typeof MEMBERS)[number] | 'any';

/**
 * What is compared with the reference: a fresh cluster of real members, or a local adapter when
 * LOCKSTEP_ETCD is `local`, or the fresh cluster at LOCKSTEP_ETCD_ENDPOINTS.
 */
export async function startOurs(asked: Asked = 'follower'): Promise<EtcdTarget> {
  const endpoints = process.env.LOCKSTEP_ETCD_ENDPOINTS;
  if (endpoints !== undefined) return { endpoints, close: () => Promise.resolve() };
  // Imported only when needed: it loads hundreds of modules.
  if (process.env.LOCKSTEP_ETCD === 'local')
    return (await import('./etcd-local.ts')).startLocalServer();
  return await startCluster(asked);
}
