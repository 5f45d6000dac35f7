// What a tenant can do when space is short.
import { runWhole } from '@lockstep/model';
import { submitted } from '@lockstep/replica';
import { encodeBind, encodeRaiseFeatureLevel, QUOTA_OPTION } from '@lockstep/state-machine';
import { gateOf, recount, tenantsOf, usageOf } from '@lockstep/tenants';
import { addTenant, type TenantOptions } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished } from 'vitest';
import { redisKeyspaces } from '../src/index.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const KIB = 1024;
const OK = '+OK\r\n';
const HOLDER = '0b9c1a52-7d1e-4c7a-9f0e-3a5b6c7d8e9f:1';
const list = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

/** The cluster holds 1,000 KiB, of which 800 are for tenants. */
async function smallCluster(level = 5) {
  const options = { [QUOTA_OPTION.name]: 1000 * KIB };
  const server = await openServer({}, undefined, level, 5, { options });
  onTestFinished(() => server.close());
  const { replica } = server;
  async function tenant(name: string, limits: TenantOptions) {
    const { secret } = await addTenant(replica, name, limits);
    return async () => {
      const client = await RawClient.open(server.port);
      await client.call('AUTH', secret);
      return client;
    };
  }
  return { ...server, tenant, admin: await RawClient.open(server.port) };
}

const REDISSON_UNLOCK = `
  if redis.call('hincrby', KEYS[1], ARGV[1], -1) == 0 then redis.call('del', KEYS[1]) end
  return redis.call('set', KEYS[2], 0, 'px', 9000)`;

it.each([4, 5])('locks taken at level %i are released with no reserve left', async (level) => {
  const { tenant, admin, replica } = await smallCluster(level);
  const pay = await (await tenant('pay', { quotaBytes: 100 * KIB }))();
  await pay.call('HSET', 'pay:l', HOLDER, '12');
  await pay.call('PEXPIRE', 'pay:l', '30000');
  await pay.call('SET', 'pay:permits', '9');
  await pay.call('SET', 'lock:pay:p', 'x', 'NX');
  await submitted(replica, encodeRaiseFeatureLevel(5));
  const rights = tenantsOf(replica.state).named('pay')!;
  expect(usageOf(replica.state, rights)).toMatchObject(runWhole(recount(replica.state, rights)));
  await admin.call('SET', 'pay:filler', 'x'.repeat(300 * KIB));

  expect(await pay.call('HINCRBY', 'pay:l', HOLDER, '1')).toMatch(/^-OOM/);
  for (const id of list(12, (i) => `${i}`.padStart(32, '0'))) {
    const keys = ['pay:l', `redisson_unlock_latch:{pay:l}:${id}`];
    expect(await pay.call('PEXPIRE', 'pay:l', '30000')).toBe(':1\r\n');
    expect(await pay.call('EVAL', REDISSON_UNLOCK, '2', ...keys, HOLDER)).toBe(OK);
  }
  expect(await pay.call('INCR', 'pay:permits')).toBe(':10\r\n');
  const signal = `redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], 1000)
    return redis.call('del', KEYS[1])`;
  expect(await pay.call('EVAL', signal, '2', 'lock:pay:p', 'lock-signal:pay:p')).toBe(':1\r\n');
});

it.each([4, 5])(
  'counters from level %i that resemble holds leave room for locks',
  async (level) => {
    const { tenant, replica } = await smallCluster(level);
    const [ads, web] = [await (await tenant('ads', {}))(), await (await tenant('web', {}))()];
    const usedBytes = () => usageOf(replica.state, tenantsOf(replica.state).named('ads')!)!.bytes;
    expect(await ads.call('HSET', 'ads:views', HOLDER, '900000')).toBe(':1\r\n');
    await submitted(replica, encodeRaiseFeatureLevel(5));
    expect(usedBytes()).toBeLessThan(KIB);
    expect(await ads.call('PEXPIRE', 'ads:views', '30000')).toBe(':1\r\n');
    expect(usedBytes()).toBeLessThan(8 * KIB);
    expect(await ads.call('SET', 'ads:l', 'me', 'NX', 'PX', '9000')).toBe(OK);
    expect(await web.call('SET', 'web:l', 'me', 'NX', 'PX', '9000')).toBe(OK);
  },
);

it('keys that are numbered by a counter stop at the quota', async () => {
  const { tenant } = await smallCluster();
  const pay = await (await tenant('pay', { quotaBytes: 10 * KIB }))();
  const job = `return redis.call('set', 'pay:job:' .. redis.call('incr', 'pay:job'), 1, 'ex', 9999)`;
  await pay.call('SET', 'pay:job', '1000');
  const replies = await Promise.all(list(40, () => pay.call('EVAL', job, '0')));
  expect(replies.at(-1)).toMatch(/^-OOM/);
});

it('a full owner of a database can flush and write at once, up to its quota', async () => {
  const { tenant } = await smallCluster();
  const database = { number: 3, adoptsKeys: false };
  const pay = await (await tenant('pay', { quotaBytes: 100 * KIB, database }))();
  async function replace(kibibytes: number, first: string): Promise<string> {
    for (const line of ['SET other 1', 'MULTI', first, 'FLUSHDB'])
      await pay.call(...line.split(' '));
    await pay.call('SET', 'k', 'x'.repeat(kibibytes * KIB));
    return pay.call('EXEC');
  }
  for (let i = 0; i < 2; i++) expect(await replace(99, 'GET other')).not.toContain('OOM');
  expect(await replace(150, 'DEL k')).toContain('OOM');
});

async function subscribe(client: RawClient, name: string, count: number): Promise<string> {
  return (await Promise.all(list(count, (i) => client.call('SUBSCRIBE', `${name}:${i}`)))).at(-1)!;
}

it.each([0, 10, 800])('subscriptions use the free space, with a quota of %i KiB', async (quota) => {
  const logIn = await (await smallCluster(4)).tenant('pay', { quotaBytes: quota * KIB });
  // A channel is stored once, however many connections have it.
  for (let i = 0; i < 4; i++) expect(await subscribe(await logIn(), 'pay', 1000)).toMatch(/:1000/);
  expect(await subscribe(await logIn(), 'pay:more', 1500)).toMatch(/^-OOM/);
});

it('subscribers lose borrowed space only when the cluster needs it', async () => {
  const { tenant, replica, clock } = await smallCluster();
  const { shares } = gateOf(replica, clock);
  const asPay = await tenant('pay', { quotaBytes: 500 * KIB });
  const asWeb = await tenant('web', { quotaBytes: 300 * KIB });
  const [many, few, pay] = [await asPay(), await asPay(), await asPay()];
  const [listener, web] = [await asWeb(), await asWeb()];
  expect(await subscribe(many, `pay:${'x'.repeat(4000)}`, 80)).toMatch(/:80\r\n$/);
  await subscribe(few, 'pay', 2);
  await subscribe(listener, 'web', 100);
  expect(await pay.call('SET', 'pay:x', 'x'.repeat(490 * KIB))).toBe(OK);
  shares.enforce();
  expect(await many.call('PING')).toContain('pong');
  expect(await web.call('SET', 'web:x', 'x'.repeat(100 * KIB))).toBe(OK);
  shares.enforce();
  await expect.poll(() => replica.state.liveBytes).toBeLessThan(700 * KIB);
  for (const one of [few, listener]) expect(await one.call('PING')).toContain('pong');
});

it("a tenant's pollers of bridged locks cannot fill the cluster", async () => {
  const { tenant, replica } = await smallCluster();
  const pay = await (await tenant('pay', { quotaBytes: 200 * KIB }))();
  const web = await (await tenant('web', { quotaBytes: 100 * KIB }))();
  const places = ['pay:a:', 'pay:b:'].map((location) => ({
    keyspace: redisKeyspaces[0]!.id,
    location,
  }));
  await submitted(replica, encodeBind({ name: 'job*', places }));
  for (const key of list(16, (i) => `pay:a:${i}${'x'.repeat(800)}`)) {
    await Promise.all(list(100, (i) => pay.call('SET', key, `owner${i}`, 'NX', 'PX', '9000')));
  }
  expect(replica.state.liveBytes).toBeGreaterThan(500 * KIB);
  expect(await web.call('SET', 'web:lock', 'me', 'NX', 'PX', '9000')).toBe(OK);
});
