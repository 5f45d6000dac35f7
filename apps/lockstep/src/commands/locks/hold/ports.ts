// Decides at which ports `lockstep lock` and `lockstep elect` take a name.
//
// A flag selects its port. Without one, a command takes the name at both, so that it excludes the
// client libraries (etcd) and every `lockstep lock --redis`. A port is left out only if the cluster
// does not have it, or if it is a default address at which no member listens.

import { setTimeout as sleep } from 'node:timers/promises';
import { tenantSecretSource } from '../../../client/credentials.ts';
import { monotonicMs } from '../../../client/deadline.ts';
import type { EtcdFlags } from '../../../client/etcd-client.ts';
import { isConnectError, OUTAGE_MS_MAX, RETRY_MS } from '../../../client/lock-lease.ts';
import { membersBehind } from '../../../client/named-members.ts';
import {
  describeFailure,
  isFinal,
  type Login,
  noMemberAnswered,
  type RedisAddress,
  RedisMember,
} from '../../../client/redis-member.ts';
import { formatAddress, isLoopback, parseAddress } from '../../../settings/option-value.ts';
import { WaitOver } from './held.ts';
import { withNextStep } from './redis-hold.ts';

export interface PortFlags {
  readonly redis: readonly RedisAddress[];
  readonly endpoints: string;
  /** Where each of the two comes from: `cli`, `env` or `default`. */
  readonly sources: { readonly redis: string; readonly endpoints: string };
  /** They log in at the command's own port if it is used, and otherwise at the other. */
  readonly user?: string;
  readonly password?: string;
  readonly etcdUser?: string;
  readonly redisUser?: string;
  readonly db?: number;
}

export interface RedisPort extends Login {
  readonly addresses: readonly RedisAddress[];
}

/** At least one is set. */
export interface Ports {
  readonly redis?: RedisPort | undefined;
  readonly etcd?: EtcdFlags | undefined;
}

const ANSWER_MS_MAX = 3000;

/**
 * `own` is the port whose login `--user` and `--password` give when both are used. `endMs` is the
 * time of `monotonicMs` at which `--wait` runs out.
 */
export async function choosePorts(
  flags: PortFlags,
  own: keyof Ports,
  endMs: number = Number.POSITIVE_INFINITY,
): Promise<Ports> {
  const { sources, user, password, db = 0 } = flags;
  const redisAt = async (isOwn: boolean): Promise<RedisPort> => ({
    addresses: await membersBehind(flags.redis),
    database: db,
    user: flags.redisUser ?? (isOwn ? user : undefined),
    password:
      (isOwn ? password : undefined) ??
      tenantSecretSource() ??
      process.env.LOCKSTEP_REDIS_PASSWORD ??
      '',
  });
  const etcdAt = (endpoints: string, isOwn: boolean): EtcdFlags => ({
    endpoints,
    user: flags.etcdUser ?? (isOwn ? user : undefined),
    password: isOwn ? password : undefined,
  });
  const both = async (endpoints: string): Promise<Ports> => ({
    redis: await redisAt(own === 'redis'),
    etcd: etcdAt(endpoints, own === 'etcd'),
  });
  const onlyEtcd: Ports = { etcd: etcdAt(flags.endpoints, true) };

  const namesRedis = sources.redis === 'cli' || db !== 0;
  if (sources.endpoints === 'cli') return namesRedis ? both(flags.endpoints) : onlyEtcd;
  if (namesRedis) return { redis: await redisAt(true) };
  if (sources.redis === 'env' && sources.endpoints === 'env') return both(flags.endpoints);

  const isGuess = sources.redis === 'default';
  // Any local program may have the default Redis port, so `elect` sends no secret there.
  const isAnonymous = isGuess && own === 'etcd';
  const asked = await redisAt(own === 'redis');
  const redis = isAnonymous ? { ...asked, user: undefined, password: '' } : asked;
  const member = await (isAnonymous
    ? findMember(redis, isGuess).catch(() => undefined)
    : awaitMember(redis, isGuess, endMs));
  if (member === undefined) return onlyEtcd;
  const told = sources.endpoints === 'env' ? flags.endpoints : etcdEndpointsOf(member);
  if (told === '') return { redis: await redisAt(true) };
  if (told !== undefined || isGuess) {
    return { redis, etcd: etcdAt(told ?? flags.endpoints, own === 'etcd') };
  }
  throw new Error(
    `${formatAddress(member.address)} does not say where the cluster's etcd port is; set ` +
      `LOCKSTEP_ENDPOINTS, or ${onlyRedisAdvice(redis)}`,
  );
}

export function onlyRedisAdvice({ addresses }: RedisPort): string {
  const spelled = addresses.map((one) => `${one.secure ? 'rediss://' : ''}${formatAddress(one)}`);
  return `take only the Redis lock with --redis ${[...new Set(spelled)].join(',')}`;
}

interface Found {
  readonly address: RedisAddress;
  /** The fields of `INFO server`. Empty if the user may not run that. */
  readonly info: ReadonlyMap<string, string>;
}

/** A member has accepted the connection, and has not answered. It may be frozen, or starting. */
class SilentMember extends Error {}

/** Bears an outage for as long as the Redis lock does. Throws `WaitOver` after `endMs`. */
async function awaitMember(
  redis: RedisPort,
  isGuess: boolean,
  endMs: number,
): Promise<Found | undefined> {
  const startMs = monotonicMs();
  for (;;) {
    try {
      return await findMember(redis, isGuess);
    } catch (error) {
      const passedMs = monotonicMs() - startMs;
      if (!(error instanceof SilentMember) || passedMs > OUTAGE_MS_MAX) throw error;
      if (monotonicMs() >= endMs) throw new WaitOver(error.message);
      await sleep(RETRY_MS);
    }
  }
}

/** For guessed addresses, returns undefined if each is closed or belongs to another program. */
async function findMember(redis: RedisPort, isGuess: boolean): Promise<Found | undefined> {
  const failures: string[] = [];
  let isSilent = false;
  for (const address of redis.addresses) {
    const member = new RedisMember(address, redis);
    try {
      const lines = String(await member.call(['INFO', 'server'], ANSWER_MS_MAX));
      const fields = [...lines.matchAll(/^(\w+):(.*)/gm)];
      const info = new Map(fields.map(([, name, value]) => [name!, value!]));
      if (info.get('server_name') === 'lockstep') return { address, info };
      if (!isGuess) failures.push(`${formatAddress(address)}: it is not a Lockstep member`);
    } catch (error) {
      if (isFinal(error) && error.message.startsWith('NOPERM')) return { address, info: new Map() };
      if (isFinal(error)) throw refusalOf(address, error.message, isGuess);
      isSilent ||= !isConnectError(error);
      const isClosed = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
      if (!(isGuess && isClosed)) failures.push(describeFailure(address, error));
    } finally {
      member.close();
    }
  }
  if (failures.length === 0) return undefined;
  const failure = noMemberAnswered(failures);
  throw isSilent ? new SilentMember(failure.message) : failure;
}

function refusalOf(address: RedisAddress, message: string, isGuess: boolean): Error {
  const other = `. If ${formatAddress(address)} is not a Lockstep member, pass --endpoints`;
  return new Error(withNextStep(message) + (isGuess ? other : ''));
}

/** Empty if the cluster has no etcd port, and undefined if the member's answer is of no use. */
function etcdEndpointsOf({ address, info }: Found): string | undefined {
  // Behind a proxy or a mapped port, the member's own addresses may lead to another cluster.
  if (!info.get('lockstep_local_address')?.endsWith(`:${address.port}`)) return undefined;
  const endpoints = info.get('lockstep_endpoints');
  if (!endpoints) return endpoints;
  // A member that knows no better address publishes loopback, which means its own machine.
  const fromHere = (endpoint: string): string =>
    endpoint.replace(/[^/]+$/, (text) => {
      const published = parseAddress(text);
      return published && isLoopback(text) && !isLoopback(formatAddress(address))
        ? formatAddress({ ...published, host: address.host })
        : text;
    });
  return endpoints.split(',').map(fromHere).join(',');
}
