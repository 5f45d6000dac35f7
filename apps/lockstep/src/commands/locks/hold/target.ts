// Reads from the flags and variables at which one port `lockstep lock` and `lockstep elect` ask.
import { tenantSecretSource } from '../../../client/credentials.ts';
import type { EtcdFlags } from '../../../client/etcd-client.ts';
import { membersBehind } from '../../../client/named-members.ts';
import type { Login, RedisAddress } from '../../../client/redis-member.ts';

export interface TargetFlags {
  readonly redis: readonly RedisAddress[];
  readonly endpoints: string;
  /** Where each of the two comes from: `cli`, `env` or `default`. */
  readonly sources: { readonly redis: string; readonly endpoints: string };
  /** They log in at the command's own port, unless a flag names only the other one. */
  readonly user?: string;
  readonly password?: string;
  readonly etcdUser?: string;
  readonly redisUser?: string;
  readonly db?: number;
}

type Port = 'redis' | 'etcd';

export type Target = (
  | { readonly port: 'redis'; readonly redis: Login & { addresses: readonly RedisAddress[] } }
  | { readonly port: 'etcd'; readonly etcd: EtcdFlags }
) & {
  /** False if a flag asks for only this port's lock. */
  readonly isJoint: boolean;
};

/** `own` is the command's default port. */
export async function targetOf(flags: TargetFlags, own: Port): Promise<Target> {
  const { sources, db = 0 } = flags;
  const byFlag = onlyOne(sources.redis === 'cli' || db !== 0, sources.endpoints === 'cli');
  const named = onlyOne(sources.redis !== 'default', sources.endpoints !== 'default');
  const hasBoth = sources.redis !== 'default' && sources.endpoints !== 'default';
  const port = byFlag ?? named ?? (hasBoth ? portWithLogin(flags, own) : undefined) ?? own;
  const isJoint = byFlag === undefined;
  const { user, password }: Partial<TargetFlags> = port === own || !isJoint ? flags : {};
  if (port === 'etcd') {
    const etcd = { endpoints: flags.endpoints, user: flags.etcdUser ?? user, password };
    return { port, etcd, isJoint };
  }
  const redis = {
    addresses: await membersBehind(flags.redis),
    database: db,
    user: flags.redisUser ?? user,
    password: password ?? tenantSecretSource() ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
  };
  return { port, redis, isJoint };
}

function onlyOne(redis: boolean, etcd: boolean): Port | undefined {
  if (redis === etcd) return undefined;
  return redis ? 'redis' : 'etcd';
}

function portWithLogin(flags: TargetFlags, own: Port): Port | undefined {
  if ((flags.user ?? flags.password) !== undefined) return own;
  return onlyOne(!!(flags.redisUser ?? process.env.LOCKSTEP_REDIS_PASSWORD), !!flags.etcdUser);
}
