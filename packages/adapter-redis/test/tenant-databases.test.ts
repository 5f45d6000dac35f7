// @module-tag change

import { BinaryWriter, runWhole } from '@lockstep/model';
import { submitted } from '@lockstep/replica';
import { encodeBind, encodeForcedRelease } from '@lockstep/state-machine';
import { recount, restoreCommands, savedTenants, tenantsOf, usageOf } from '@lockstep/tenants';
import {
  type AddedTenant,
  addTenant,
  changeTenant,
  removeTenant,
  type TenantOptions,
} from '@lockstep/tenants/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { encodeWords, redisKeyspaces } from '../src/index.ts';
import { FORCED_RELEASE } from '../src/state/locks/recognize.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
let tenants: Record<'pay' | 'ads' | 'shop', AddedTenant>;
/** `pay` owns database 3, `ads` owns 4, and `shop` has prefixes. */
let [admin, pay, ads, shop] = [] as unknown as [RawClient, RawClient, RawClient, RawClient];
let [clusterPort, redlockPort] = [0, 0];

/** A reply's values, without lengths. */
const plain = (reply: string) =>
  reply
    .replace(/^[$*>]\d+\r\n/gm, '')
    .trim()
    .replaceAll('\r\n', ' ');
const say = (client: RawClient, line: string) => client.call(...line.split(' ')).then(plain);
const script = (client: RawClient, line: string) =>
  client.call('EVAL', 'return redis.call(unpack(ARGV))', '0', ...line.split(' ')).then(plain);

/** The last line's reply. */
async function run(client: RawClient, ...lines: string[]): Promise<string> {
  return (await Promise.all(lines.map((line) => say(client, line)))).at(-1)!;
}

async function logIn({ secret }: AddedTenant, port = server.port): Promise<RawClient> {
  const client = await RawClient.open(port);
  expect(await say(client, `HELLO 3 AUTH default ${secret}`)).toContain('proto');
  return client;
}

/** The pushes that a connection has got so far. */
async function heard(client: RawClient): Promise<string[]> {
  const pushes: string[] = [];
  for (let one = await client.call('PING'); one[0] === '>'; one = await client.next())
    pushes.push(plain(one));
  return pushes;
}

const owner = (name: string, number: number, adoptsKeys = false, more: TenantOptions = {}) =>
  addTenant(server.replica, name, { database: { number, adoptsKeys }, ...more });
const usedBy = (name: string) =>
  usageOf(server.replica.state, tenantsOf(server.replica.state).named(name)!)!.bytes;
const redisPrefix = (prefix: string) => [{ space: 'redis', prefix, isReadOnly: false }];

async function reopenAtLevel4(): Promise<void> {
  await server.close();
  server = await openServer({}, undefined, 4, 5);
}

beforeEach(async () => {
  [clusterPort, redlockPort] = (await freePorts(2)) as [number, number];
  server = await openServer({
    clusterAddress: `127.0.0.1:${clusterPort}`,
    redlockAddresses: [`127.0.0.1:${redlockPort}`],
  });
  tenants = {
    pay: await owner('pay', 3, false, { quotaBytes: 1 << 20 }),
    ads: await owner('ads', 4),
    shop: await addTenant(server.replica, 'shop'),
  };
  [pay, ads, shop] = [
    await logIn(tenants.pay),
    await logIn(tenants.ads),
    await logIn(tenants.shop),
  ];
  admin = await RawClient.open(server.port);
  await say(admin, 'HELLO 3');
});

afterEach(async () => {
  const { state } = server.replica;
  for (const one of tenantsOf(state).all())
    expect(usedBy(one.name), one.name).toBe(runWhole(recount(state, one)).bytes);
  await server.close();
});

describe('the keys of an owned database', () => {
  it('have any name, and count against its owner only', async () => {
    expect(await say(pay, 'SET shop:k pay NX')).toBe('+OK');
    expect([usedBy('pay') > 0, usedBy('shop')]).toEqual([true, 0]);
    for (const other of [ads, shop]) expect(await say(other, 'SET shop:k other NX')).toBe('+OK');
    for (const number of [0, 3])
      expect(await run(pay, `SELECT ${number}`, 'GET shop:k')).toBe('pay');
    expect(await run(pay, 'MULTI', 'SELECT 0', 'GET shop:k', 'EXEC')).toBe('+OK pay');
    expect(
      await pay.call('EVAL', "redis.call('SELECT', 0) return redis.call('GET', 'shop:k')", '0'),
    ).toContain('pay');
    expect(await run(admin, 'SELECT 3', 'GET shop:k')).toBe('pay');
    for (const line of ['KEYS *', 'RANDOMKEY']) expect(await say(pay, line)).toBe('shop:k');
    expect(await say(pay, 'SCAN 0')).toBe('0 shop:k');
    expect((await say(pay, 'INFO')).match(/db\d+:keys=\d+/g)).toEqual(['db0:keys=1']);
    expect(await run(pay, 'COPY shop:k c:1 DB 0', 'RPUSH l 1', 'SORT l GET c:*')).toBe('pay');
  });

  it('cannot be left or entered by a tenant', async () => {
    for (const one of [pay, shop]) await say(one, 'SET shop:k 1');
    for (const [client, db] of [
      [pay, 1],
      [pay, 4],
      [shop, 3],
    ] as const) {
      for (const start of ['SELECT', 'MOVE shop:k', 'COPY shop:k shop:k DB', 'SWAPDB 0']) {
        const line = `${start} ${db}`;
        expect(await say(client, line), line).toMatch(/^-NOPERM/);
        expect(await script(client, line), line).toMatch(/^-NOPERM/);
        expect(await run(client, 'MULTI', line, 'EXEC'), line).toMatch(/^-(NOPERM|EXECABORT)/);
      }
      const origin = { ...(client === pay ? tenants.pay : tenants.shop), db, client: undefined };
      const inFlight = encodeWords(new BinaryWriter(), origin, ['GETDEL', 'shop:k']);
      expect(await submitted(server.replica, inFlight)).toMatchObject({
        result: { text: expect.stringMatching(/^NOPERM/) },
      });
    }
  });

  it('are closed to a connection that had selected the database before', async () => {
    await say(shop, 'SELECT 5');
    await say(await logIn(await owner('late', 5)), 'SET shop:k late NX PX 9000');
    for (const line of ['GET shop:k', 'DEL shop:k', 'LOCK HISTORY shop:k', 'WATCH shop:k']) {
      expect(await say(shop, line), line).toContain('may not use database 5');
    }
    for (const line of ['KEYS *', 'SCAN 0', 'LOCK LIST 0'])
      expect(await say(shop, line)).not.toContain('shop:k');
  });

  it('follow the login of a connection', async () => {
    await say(pay, 'SET shop:k pay');
    expect(await run(shop, 'SELECT 2', `AUTH ${tenants.pay.secret}`, 'GET shop:k')).toBe('pay');
    expect(await run(shop, `AUTH ${tenants.shop.secret}`, 'EXISTS shop:k')).toBe(':0');
    expect(await run(pay, 'RESET', 'EXISTS shop:k')).toBe(':0');
  });

  it.each(['FLUSHDB', 'FLUSHALL'])('fill the quota, and %s frees only them', async (flush) => {
    for (const one of [pay, ads, shop]) await say(one, 'LOCK ACQUIRE shop:k me PX 9000');
    let reply = '';
    for (let i = 0; i < 99; i++) reply = await say(pay, `RPUSH list ${'x'.repeat(20_000)}`);
    expect(reply).toMatch(/^-OOM/);
    expect(await run(pay, flush, 'DBSIZE')).toBe(':0');
    expect(usedBy('pay')).toBe(0);
    for (const one of [ads, shop]) expect(await say(one, 'EXISTS shop:k')).toBe(':1');
  });

  it('have high-water marks of their own', async () => {
    await run(pay, 'INCR n', 'INCR n', 'GUARD HIGH shop:r 2 PING', 'SET shop:k v IFTOKEN 2');
    for (const line of ['GUARD HIGH shop:r 1 SET shop:x v', 'SET shop:k v IFTOKEN 1']) {
      expect(await say(pay, line)).toMatch(/^-FENCED/);
      for (const one of [ads, shop]) expect(await say(one, line)).toBe('+OK');
    }
    expect(await say(shop, 'GUARD HIGH redis/3/shop:k 1 PING')).toMatch(/^-NOPERM/);
    expect(await say(ads, 'LOCK UNFENCE redis/3/shop:k')).toBe(':0');
    for (const name of ['shop:r', 'redis/0/shop:k']) {
      for (const one of [pay, shop]) expect(await say(one, `LOCK UNFENCE ${name}`)).toBe(':1');
    }
  });

  it('are served on the Cluster port, but not on a Redlock port', async () => {
    await say(pay, 'SET k v');
    expect(
      await run(await logIn(tenants.pay, clusterPort), 'MULTI', 'SELECT 0', 'GET k', 'EXEC'),
    ).toBe('+OK v');
    expect(await say(await RawClient.open(redlockPort), `AUTH ${tenants.pay.secret}`)).toContain(
      'cannot use the Redlock',
    );
    expect(await say(await logIn(tenants.shop, redlockPort), 'SET shop:k v')).toBe('+OK');
  });
});

describe("an owner's messages", () => {
  it('reach and count only its own subscribers', async () => {
    const all = [pay, ads, shop];
    for (const one of all)
      await run(
        one,
        'SUBSCRIBE shop:c',
        'SSUBSCRIBE shop:c',
        one === shop ? 'PSUBSCRIBE shop:*' : 'PSUBSCRIBE *',
      );
    for (const [at, tenant] of Object.values(tenants).entries()) {
      const sender = await logIn(tenant);
      expect(await say(sender, 'PUBLISH shop:c m')).toBe(':2');
      expect(await script(sender, 'PUBLISH shop:c m')).toBe(':2');
      expect(await say(sender, 'SPUBLISH shop:c m')).toBe(':1');
      expect(await say(sender, 'PUBSUB NUMSUB shop:c')).toBe('shop:c :1');
      for (const one of all) expect(await heard(one)).toHaveLength(one === all[at] ? 5 : 0);
    }
    await say(pay, 'SUBSCRIBE hidden');
    expect(await say(ads, 'PUBSUB CHANNELS')).toBe('shop:c');
    await removeTenant(server.replica, 'pay');
    await pay.whenClosed();
    const next = await logIn(await owner('next', 3));
    await expect.poll(() => script(next, 'PUBLISH shop:c m')).toBe(':0');
  });

  it('name database 0 in notifications', async () => {
    await run(admin, 'CONFIG SET notify-keyspace-events KEAm', 'SUBSCRIBE __keyevent@3__:set');
    for (const one of [pay, ads]) await run(one, 'PSUBSCRIBE *', 'PSUBSCRIBE __lock@*');
    for (const start of ['keyspace@0', 'keyspace@3', 'lock@0', 'lock@3'])
      await say(shop, `SUBSCRIBE __${start}__:shop:k`);
    const writer = await logIn(tenants.pay);
    await say(writer, 'GET shop:k');
    await say(writer, 'SET shop:k v');
    expect((await heard(pay)).map((push) => push.split(' ')[2])).toEqual([
      '__keyspace@0__:shop:k',
      '__keyevent@0__:keymiss',
      '__lock@0__:shop:k',
      '__keyspace@0__:shop:k',
      '__keyevent@0__:set',
    ]);
    expect(await heard(admin)).toEqual(['message __keyevent@3__:set shop:k']);
    expect(await say(pay, 'SUBSCRIBE __keyevent@3__:set')).toContain('use 0 instead of 3');
    await say(pay, 'LOCK WATCH shop:k');
    await say(writer, 'FLUSHDB');
    expect(await heard(pay)).toContain('message __lock@0__:shop:k free');
    await say(admin, 'SET k v');
    for (const one of [pay, ads, shop]) expect(await heard(one)).toEqual([]);
  });

  it.each(['ON', 'ON BCAST'])('invalidate only its own caches: TRACKING %s', async (mode) => {
    for (const one of [pay, ads, shop]) await run(one, `CLIENT TRACKING ${mode}`, 'GET shop:k');
    await run(await logIn(tenants.pay), 'SET shop:k v', 'FLUSHALL');
    expect(await heard(pay)).toEqual(['invalidate shop:k', 'invalidate _']);
    expect(await heard(shop)).toEqual([]);
    await say(admin, 'SET shop:k v');
    expect(await heard(shop)).toEqual(['invalidate shop:k']);
    expect(await heard(ads)).toEqual([]);
  });

  it("wake Redisson's waiters after a forced release", async () => {
    const channel = 'redisson_lock__channel:{shop:k}';
    for (const one of [pay, ads, shop]) await say(one, `SUBSCRIBE ${channel}`);
    const token = Number((await run(pay, 'HSET shop:k me:1 1', 'FENCE shop:k')).slice(1));
    const release = { holders: [{ key: '\x03shop:k', token }], by: '', reason: '' };
    await submitted(server.replica, encodeForcedRelease(FORCED_RELEASE, release));
    expect(await Promise.all([pay, ads, shop].map(heard))).toEqual([
      [`message ${channel} 0`],
      [],
      [],
    ]);
  });
});

it('bridges keys within an owned database, but not across its border', async () => {
  const bind = (db: number) => {
    const places = [
      { keyspace: redisKeyspaces[3]!.id, location: 'a' },
      { keyspace: redisKeyspaces[db]!.id, location: 'b' },
    ];
    return submitted(server.replica, encodeBind({ name: 'job', places }));
  };
  for (const db of [0, 4]) expect(JSON.stringify(await bind(db))).toContain('owns only some');
  await bind(3);
  const holder = await logIn(tenants.pay);
  await say(holder, 'SET a me NX PX 9000');
  for (const one of [pay, ads]) await say(one, 'SUBSCRIBE redisson_lock__channel:{b}');
  expect(await say(pay, 'SET b you NX PX 9000')).toBe('_');
  expect(await run(pay, 'SET c you', 'COPY c b DB 0 REPLACE')).toMatch(/^-.*bridge/i);
  await say(holder, 'DEL a');
  expect(await Promise.all([pay, ads].map(heard))).toEqual([
    ['message redisson_lock__channel:{b} 0'],
    [],
  ]);
});

describe('giving a database', () => {
  it('is refused if it is taken, or holds what is not the new tenant’s', async () => {
    await expect(owner('new', 3, true)).rejects.toThrow('belongs to tenant pay');
    for (const number of [0, 16]) await expect(owner('new', number)).rejects.toThrow('1 to 15');
    await run(shop, 'SELECT 5', 'SET shop:k v', 'GUARD HIGH redis/6/shop:k 1 PING', 'SELECT 7');
    shop.send('BLPOP', 'shop:l', '0');
    await expect.poll(() => server.replica.state.waiterCount(redisKeyspaces[7]!, 'shop:l')).toBe(1);
    for (const number of [5, 6, 7])
      await expect(owner('new', number, true)).rejects.toThrow('data of tenant shop');
    await run(admin, 'SELECT 8', 'SET k imported');
    await expect(owner('new', 8)).rejects.toThrow('has keys');
    expect(await say(await logIn(await owner('new', 8, true)), 'GET k')).toBe('imported');
    await expect(
      changeTenant(server.replica, { name: 'pay', addPrefixes: redisPrefix('x:') }),
    ).rejects.toThrow('no Redis prefix');
    const database = { number: 9, adoptsKeys: false };
    await expect(changeTenant(server.replica, { name: 'pay', database })).rejects.toThrow(
      'only a new tenant',
    );
  });

  it("keeps a removed tenant's keys from the others, until a tenant adopts them", async () => {
    await say(pay, 'SET shop:k pay');
    for (const name of ['pay', 'ads']) await removeTenant(server.replica, name);
    expect(await say(shop, 'SELECT 3')).toMatch(/^-NOPERM/);
    expect(await say(shop, 'SELECT 4')).toBe('+OK');
    await expect(owner('pay', 3)).rejects.toThrow('has keys');
    expect(await say(await logIn(await owner('pay', 3, true)), 'GET shop:k')).toBe('pay');
  });

  it('needs level 5, to which a restore raises the cluster', async () => {
    await say(ads, 'SET k v');
    await removeTenant(server.replica, 'ads');
    const rows = savedTenants(server.replica.state, []).map(([, row]) => row);
    await reopenAtLevel4();
    for (const command of restoreCommands(rows)) await submitted(server.replica, command);
    expect(server.replica.state.featureLevel).toBe(5);
    expect(await say(await logIn(tenants.pay), 'SET k v')).toBe('+OK');
    expect(await say(await logIn(tenants.shop), 'SELECT 4')).toMatch(/^-NOPERM/);
  });
});

describe('a tenant with prefixes', () => {
  const latch = (name: string) => `redisson_countdownlatch__channel__{${name}}`;
  const countDown = (client: RawClient, name: string) =>
    client.call('EVAL', "return redis.call('publish', KEYS[1], 0)", '1', latch(name)).then(plain);

  it("uses the channel of Redisson's latch, from level 5", async () => {
    await say(await logIn(tenants.shop), `SUBSCRIBE ${latch('shop:l')}`);
    expect(await countDown(shop, 'shop:l')).toBe(':1');
    expect(await countDown(shop, 'other:l')).toMatch(/^-NOPERM/);
    expect(await script(shop, `GET ${latch('shop:l')}`)).toMatch(/^-NOPERM/);
    await reopenAtLevel4();
    expect(await countDown(await logIn(await addTenant(server.replica, 'shop')), 'shop:l')).toMatch(
      /^-NOPERM/,
    );
  });

  it("exists beside NAME-channels, and keeps Spring's channels", async () => {
    const other = await logIn(await addTenant(server.replica, 'shop-channels'));
    for (const line of [
      'PUBLISH shop-channel m',
      'SUBSCRIBE shop-channel',
      'PSUBSCRIBE shop-channel:*',
    ]) {
      expect(await say(shop, line), line).not.toMatch(/^-/);
      expect(await say(other, line), line).toMatch(/^-NOPERM/);
    }
    expect(await say(shop, 'PSUBSCRIBE shop-channel*')).toMatch(/^-NOPERM/);
  });

  it('with a wide prefix makes room for NAME-channels by a narrower prefix', async () => {
    await addTenant(server.replica, 'sales');
    await changeTenant(server.replica, {
      name: 'sales',
      removePrefixes: redisPrefix('sales-channel:'),
      addPrefixes: redisPrefix('sales-channel'),
    });
    await expect(addTenant(server.replica, 'sales-channels')).rejects.toThrow('overlaps');
    await changeTenant(server.replica, {
      name: 'sales',
      removePrefixes: redisPrefix('sales-channel'),
      addPrefixes: redisPrefix('sales-channel:'),
    });
    await addTenant(server.replica, 'sales-channels');
  });
});

it("SWAPDB refuses a tenant's database, also for an administrator", async () => {
  await say(pay, 'SET k mine');
  const refusal = 'database 3 belongs to tenant pay';
  expect(await say(admin, 'SWAPDB 3 4')).toContain(refusal);
  expect(await script(admin, 'SWAPDB 0 3')).toContain(refusal);
  expect(await run(admin, 'MULTI', 'SWAPDB 3 5', 'EXEC')).toContain(refusal);
  expect([await say(pay, 'GET k'), await say(admin, 'SWAPDB 5 6')]).toEqual(['mine', '+OK']);
});

it("SWAPDB of a tenant's database replays as before at level 5", async () => {
  await server.close();
  server = await openServer({}, undefined, 5, 6);
  await owner('pay', 3);
  expect(await say(await RawClient.open(server.port), 'SWAPDB 3 4')).toBe('+OK');
});
