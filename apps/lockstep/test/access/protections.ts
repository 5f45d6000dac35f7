// Each kind of protection, around a key and a lock whose values contain SECRET.
import { isProtected } from '@lockstep/listener';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { expect, onTestFinished, vi } from 'vitest';
import { body, OPEN, Op, ZooKeeper } from '../../../../test/support/zookeeper.ts';
import { clusterAccessOf } from '../../src/adapters/access-policy.ts';
import { ADAPTERS } from '../../src/adapters/registry.ts';
import { readServeSettings } from '../../src/settings/sources.ts';
import { operatedMember } from '../operated-member.ts';

export const SECRET = 'hunter2';
export const ADMIN_TOKEN = 'a-token-for-the-administrator';
/** A lock that no protection covers. */
export const OPEN_LOCK = { protocol: 'redis', name: 'shop:open' };

const EPHEMERAL_SEQUENTIAL = 3;
const FOR_ANOTHER_USER = [{ perms: 31, scheme: 'digest', id: 'ops:hash' }];

type Member = Awaited<ReturnType<typeof operatedMember>>;

export interface Protection {
  readonly protocol: string;
  /** The tenant that is kept out. Without one, it is a remote caller without credentials. */
  readonly outsider?: 'pay' | 'shop';
  readonly flags?: Record<string, string>;
  /** Of the key and of the lock's holder. Then `shop` may read the prefix. */
  readonly acl?: typeof OPEN;
  readonly enable?: (member: Member) => Promise<void>;
}

async function enableEtcdRoles({ ports }: Member): Promise<void> {
  for (const [path, fields] of Object.entries({
    'user/add': { name: 'root', options: { no_password: true } },
    'user/grant': { user: 'root', role: 'root' },
    enable: {},
  })) {
    const init = { method: 'POST', body: JSON.stringify(fields) };
    expect((await fetch(`http://127.0.0.1:${ports.etcd}/v3/auth/${path}`, init)).status).toBe(200);
  }
}

const redisRule = (rule: string) => async (member: Member) =>
  expect(await member.redis('ACL', 'SETUSER', 'default', rule)).toBe('OK');

const ZNODE = { protocol: 'zookeeper', acl: FOR_ANOTHER_USER };

export const PROTECTIONS: Record<string, Protection> = {
  'etcd roles': { protocol: 'etcd', enable: enableEtcdRoles },
  'a Redis password': { protocol: 'redis', enable: redisRule('>password') },
  "Redis's rules for keys": { protocol: 'redis', enable: redisRule('resetkeys') },
  "Redis's rules for commands": { protocol: 'redis', enable: redisRule('-@read') },
  "Consul's token": { protocol: 'consul', flags: { 'consul-token-file': 'token' } },
  'a znode ACL, against a tenant that may read the prefix': { ...ZNODE, outsider: 'shop' },
  'a znode ACL, against the tenant that owns the prefix': { ...ZNODE, outsider: 'pay' },
  'a znode ACL, in a cluster without a login': ZNODE,
  ...Object.fromEntries(
    ADAPTERS.map(({ adapter: { name } }) => [
      `a tenant's prefix in ${name}`,
      { protocol: name, outsider: 'shop' },
    ]),
  ),
};

/** Creates the key where that takes an ACL, takes a lock, and returns the lock's name. */
const PREPARE: Record<string, (member: Member, acl: typeof OPEN) => Promise<string>> = {
  async etcd({ etcd }) {
    const lease = await etcd.grant(3600);
    await etcd.put(`pay/lock/${lease.toString(16)}`, SECRET, undefined, lease);
    return 'pay/lock';
  },
  async zookeeper({ ports }, acl) {
    const client = await ZooKeeper.open(ports.zookeeper, 3_600_000);
    onTestFinished(() => client.close());
    // It exists already if there is such a tenant.
    await client.call(Op.create, body.create('/pay', ''));
    for (const request of [
      body.create('/pay/key', '', 0, acl),
      // Anyone may list the contenders and join them.
      body.create('/pay/lock', '', 0, [{ ...OPEN[0]!, perms: 5 }]),
      body.create('/pay/lock/x__lock__', SECRET, EPHEMERAL_SEQUENTIAL, acl),
    ])
      expect((await client.call(Op.create, request)).error).toBe(0);
    return '/pay/lock';
  },
  async redis({ redis }) {
    await redis('LOCK', 'ACQUIRE', 'pay/lock', SECRET, 'EX', 3600);
    return 'pay/lock';
  },
  async consul({ consul, session }) {
    await consul(`PUT kv/pay/lock?acquire=${await session({ Name: SECRET })}`, SECRET);
    return 'pay/lock';
  },
};

export type Scene = Awaited<ReturnType<typeof protectedMember>>;

export async function protectedMember({ protocol, outsider, flags, acl, enable }: Protection) {
  const settings = { ...readServeSettings({}, {}).settings, ...flags };
  const given = { adapters: ADAPTERS, settings, namesAdministrators: true, unnamedPorts: [] };
  // With a token, a local caller has no more rights than a remote one.
  const guarded = (): boolean => isProtected(clusterAccessOf(given, member.state));
  const member = await operatedMember([], { token: ADMIN_TOKEN, guarded }, FEATURE_LEVEL);
  const prefixes = acl ? [{ space: protocol, prefix: '/pay/', isReadOnly: true }] : [];
  const tenants = outsider && {
    pay: await addTenant(member.replica, 'pay'),
    shop: await addTenant(member.replica, 'shop', { prefixes }),
  };
  async function administer(...words: string[]) {
    vi.stubEnv('LOCKSTEP_ADMIN_TOKEN', ADMIN_TOKEN);
    return member.json(...words, '--protocol', protocol).finally(vi.unstubAllEnvs);
  }
  const root = protocol === 'zookeeper' ? '/' : '';
  const [prefix, key] = [`${root}pay/`, `${root}pay/key`];
  await administer('track', prefix);
  const lock = await PREPARE[protocol]!(member, acl ?? OPEN);
  await member.redis('LOCK', 'ACQUIRE', OPEN_LOCK.name, 'anyone', 'EX', 3600);
  const { revision } = await administer('put', key, `old ${SECRET}`);
  await administer('put', key, SECRET);
  await enable?.(member);
  const openKey = `${root}${outsider ?? 'shop'}/open`;
  const secret = outsider && tenants?.[outsider].secret;
  return { member, administer, protocol, prefix, key, openKey, lock, revision, secret };
}
