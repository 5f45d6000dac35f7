// What the four adapters store, as the tenants' rules see it. The clients here are anonymous.
import { expect, it } from 'vitest';
import { CONSUL_NAMED_HOLDS } from '../../packages/adapter-consul/src/index.ts';
import { ETCD } from '../../packages/adapter-etcd/src/index.ts';
import { redisKeyspaces } from '../../packages/adapter-redis/src/index.ts';
import { stemOfChannel } from '../../packages/adapter-redis/src/state/tenant-names.ts';
import { ZOOKEEPER_KEYSPACE } from '../../packages/adapter-zookeeper/src/index.ts';
import { FEATURE_LEVEL, runWhole } from '../../packages/model/src/index.ts';
import { encodeBind } from '../../packages/state-machine/src/index.ts';
import {
  defaultPrefixes,
  encodeChange,
  type Prefix,
  recount,
  tenantsOf,
  usageOf,
} from '../../packages/tenants/src/index.ts';
import { bridgedMember } from '../support/bridged-member.ts';

const REDIS = redisKeyspaces[0]!;

async function open() {
  const member = await bridgedMember(FEATURE_LEVEL);
  const { state } = member;
  /** Resolves to the error, or to undefined. */
  async function add(name: string, ...more: string[]): Promise<string | undefined> {
    const addPrefixes = defaultPrefixes(state, name).concat(
      more.map((one): Prefix => {
        const [space, prefix] = one.split('=') as [string, string];
        return { space, prefix, isReadOnly: false };
      }),
    );
    return (await member.apply(encodeChange({ name, isNew: true, addPrefixes }))).result.message;
  }
  function used(name: string): number {
    const tenant = tenantsOf(state).named(name)!;
    expect(usageOf(state, tenant)).toMatchObject(runWhole(recount(state, tenant)));
    return usageOf(state, tenant)!.bytes;
  }
  return { ...member, add, used };
}

it('counts the elements of large Redis collections, wherever they move', async () => {
  const { redis, add, used } = await open();
  const many = Array.from({ length: 300 }, (_, i) => `${i}`);
  const pairs = many.flatMap((one) => [one, one.padStart(100, '0')]);
  await redis('HSET', 'pay:h', ...pairs);
  await add('pay');
  await add('shop');
  const [emptyShop, first] = [used('shop'), used('pay')];
  expect(first - emptyShop).toBeGreaterThan(300 * 100);
  const lines = `HSET pay:h 1 longer-than-before-${'x'.repeat(500)};HDEL pay:h 2 3;HINCRBY pay:h n 1
    RPUSH pay:l MANY;LSET pay:l 5 another-item;LPOP pay:l 7;LTRIM pay:l 3 250;LREM pay:l 0 99
    LINSERT pay:l BEFORE 50 new;LMOVE pay:l shop:l LEFT LEFT;SORT pay:l ALPHA STORE shop:sorted
    SADD pay:s MANY;SPOP pay:s 3;SMOVE pay:s shop:s 7;SUNIONSTORE shop:u pay:s;ZADD pay:z PAIRS
    ZINCRBY pay:z 5 x;ZPOPMIN pay:z 4;ZREMRANGEBYRANK pay:z 0 9;COPY pay:z shop:z;RENAME pay:h shop:h
    COPY shop:h pay:h DB 1;MOVE pay:s 2;SWAPDB 0 1;SWAPDB 1 0;SET shop:u plain;DEL pay:l
    LOCK ACQUIRE lock:pay:x me PX 60000;GUARD HIGH pay:fence 1 SET pay:y 1;FLUSHDB;FLUSHALL`;
  for (let i = 0; i < 400; i++) await redis('XADD', 'pay:x', `${i + 1}-0`, 'f', 'v'.repeat(300));
  const stream = 'XDEL pay:x 5-0;XTRIM pay:x MAXLEN 300;XADD pay:x MAXLEN 200 * f v;';
  for (const line of (stream + lines).split(/[;\n]/)) {
    const words = line.trim().split(' ');
    const reply = await redis(...words.flatMap((w) => ({ MANY: many, PAIRS: pairs })[w] ?? w));
    expect(String(reply), line).not.toMatch(/^(ERR|WRONGTYPE)/);
    used('pay');
    used('shop');
  }
  expect(used('shop')).toBe(emptyShop);
});

it('a tenant owns the names that Redis lock libraries derive, and no others', async () => {
  const { state, add } = await open();
  await add('pay');
  const owns = (key: string): boolean =>
    tenantsOf(state).named('pay')!.mayRecord('write', REDIS, key);
  const derived = `pay:x pay/x lock:pay:x lock-signal:pay/x lock_pay:x redlock:pay:x mutex:pay:x
    semaphore:pay:x :1:pay:x _tooz_pay:x_lock b'_tooz'_b'pay:x'_lock job-lock:default:pay:x
    rueidislock:2:pay:x redisson_lock__channel:{pay:x} redisson_lock_queue:pay:{x}
    {pay:x}:uuid:1:rwlock_timeout:1 pay-channel:x __keyspace@0__:lock:pay:x`.split(/\s+/);
  expect(derived.filter((key) => !owns(key))).toEqual([]);
  expect(owns(stemOfChannel('pay-channel', FEATURE_LEVEL))).toBe(true);
  const foreign = ['pay', 'payx:1', 'lock:shop:pay:x', 'x:pay:x', 'shop:{pay:x}', 'job-lock:pay:x'];
  expect(foreign.filter(owns)).toEqual([]);
  for (const name of ['lock', 'mutex', 'zookeeper', 'root', 'lock_x', 'redisson_x', 'job-lock']) {
    expect(await add(name)).toContain('is reserved');
  }
  for (const prefix of ['lo', 'lock:pay:', '{', '__keyevent@0__:']) {
    expect(await add('shop', `redis=${prefix}`)).toContain('shared by all tenants');
  }
});

it('a bridge belongs to one tenant, and its mirrors count', async () => {
  const { apply, add, used, redis } = await open();
  expect(await add('job')).toBe("tenant job would own only a part of the bridge 'job'");
  expect(await add('pay', 'etcd=job/', 'zookeeper=/job/', 'consul=job/')).toContain('only a part');
  await add('pay');
  const bind = async (name: string, etcd: string, key: string) => {
    const places = [
      { keyspace: ETCD.id, location: etcd },
      { keyspace: ZOOKEEPER_KEYSPACE.id, location: `/${etcd}` },
      { keyspace: CONSUL_NAMED_HOLDS.id, location: etcd },
      { keyspace: REDIS.id, location: key },
    ];
    return (await apply(encodeBind({ name, places }))).result;
  };
  const SPLIT = { kind: 'invalid', why: expect.stringContaining('belongs to one tenant') };
  expect(await bind('a', 'pay/a', 'a')).toEqual(SPLIT);
  expect(await bind('b*', 'pa', 'b')).toEqual(SPLIT);
  expect(await bind('c*', 'c', 'lock:')).toEqual(SPLIT);
  expect(await bind('d*', 'd', 'lo')).toEqual(SPLIT);
  expect(await bind('e*', 'pay/e', 'lock:pay:e')).toEqual({ kind: 'done' });
  expect(await bind('f', 'f', 'f')).toEqual({ kind: 'done' });
  const before = used('pay');
  await redis('SET', 'lock:pay:e1', 'me', 'NX', 'PX', 60_000);
  expect(used('pay') - before).toBeGreaterThan(2000);
});
