import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '../../packages/model/src/features.ts';
import { Cluster } from '../support/cluster.ts';
import { Server } from '../support/launcher.ts';
import { etcd } from '../support/originals.ts';
import { freePort } from '../support/ports.ts';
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
  const endpoints = `127.0.0.1:${port ?? (await freePort())}`;
  const urls = { client: `http://${endpoints}`, peer: `http://127.0.0.1:${await freePort()}` };
  const server = new Server(
    etcd({ program: program!, ...urls, flags: ['--logger=zap', ...flags] }),
  );
  // A learner answers nothing but what it knows itself.
  const health = `${urls.client}/health${flags.includes('existing') ? '?serializable=true' : ''}`;
  await server.serve(async () => (await fetch(health)).ok);
  return { endpoints, pid: server.pid, close: () => server.stop() };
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
