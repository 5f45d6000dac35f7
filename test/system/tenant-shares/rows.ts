// How a tenant exhausts each row of the table in docs/reference/tenant-shares.md.
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { WatchCreateRequest, WatchRequest } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import type { TenantLimits } from '../../../packages/admin/src/tenants/api.ts';
import { askAsAdmin } from '../../support/as-admin.ts';
import { PROTOCOLS, type Protocol } from '../../support/tenant-clients.ts';
import { addTenant, changeTenant } from '../../support/tenants.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { type Actor, KIB, MIB } from './actor.ts';

export const MEMORY_LIMIT = 16 * MIB;
export const REDIS_CLIENTS_MAX = 60;

interface Row extends Partial<TenantLimits> {
  exhaust(tenant: Actor, neighbour: Actor): Promise<unknown>;
}

const text = (bytes: number): string => 'x'.repeat(bytes);
const list = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

async function repeat(count: number, step: (i: number) => Promise<unknown>): Promise<void> {
  for (let i = 0; i < count; i++) await step(i);
}

/** Repeats a step until its answer or error matches. */
async function untilRefused(
  refusal: RegExp,
  countMax: number,
  step: (i: number) => Promise<unknown>,
): Promise<void> {
  let answer = '';
  for (let i = 0; i < countMax && !refusal.test(answer); i++)
    answer = await step(i).then(String, String);
  expect(answer.slice(0, 300)).toMatch(refusal);
}

function grpcMessage(bytes: Uint8Array, declared = bytes.length): Buffer {
  const frame = Buffer.concat([Buffer.alloc(5), bytes]);
  frame.writeUInt32BE(declared, 1);
  return frame;
}

function watchOf(key: string): Buffer {
  const createRequest = { ...WatchCreateRequest.decode(new Uint8Array()), key: Buffer.from(key) };
  return grpcMessage(WatchRequest.encode({ createRequest }).finish());
}

/** Pipelines requests that are never answered in full. */
async function pile(
  tenant: Actor,
  port: Protocol | 'admin',
  line: string,
  sent = '',
): Promise<void> {
  await repeat(12, async () =>
    (await tenant.socket(port)).write(tenant.request(line, sent).repeat(100)),
  );
  await tenant.loses();
}

/** Leaves little space that subscriptions could borrow. */
async function reserveTheRest({ ports }: Actor): Promise<void> {
  const [admin, name] = [`127.0.0.1:${ports.admin}`, 'idle'];
  await addTenant(admin, name, { quotaBytes: 11.5 * MIB });
  onTestFinished(async () => void (await changeTenant(admin, { action: 'remove', name })));
}

export const ROWS: Readonly<Record<string, Row>> = {
  'Keys, nodes, elements and services': {
    async exhaust(tenant) {
      for (const protocol of PROTOCOLS) {
        const client = await tenant.client(protocol);
        await untilRefused(/space exceeded|-125|OOM|quota/, 20, (i) =>
          client.put(`${i}`, text(16 * KIB)),
        );
      }
    },
  },
  'Lock notes, waiters and high-water marks': {
    async exhaust(tenant) {
      const keys = (i: number): string[] => list(20, (n) => `${tenant.name}:${i}:${n}`);
      const waits = list(30, async (i) => (await tenant.redis()).call('BLPOP', ...keys(i), 0));
      expect(await Promise.any(waits)).toMatch(/^-OOM/);
    },
  },
  'Leases and sessions': {
    leasesMax: 10,
    exhaust: (tenant) =>
      untilRefused(/exceeded/, 11, () =>
        tenant.ask('etcd', 'POST', '/v3/lease/grant', { TTL: 600 }),
      ),
  },
  'Names and checks of Consul sessions': {
    quotaBytes: 16 * KIB,
    // The quota and its reserve hold 32 KiB, and each session takes about 2 KiB.
    exhaust: (tenant) =>
      untilRefused(/quota/, 18, () =>
        tenant.ask('consul', 'PUT', '/v1/session/create', { Name: text(500) }),
      ),
  },
  'ZooKeeper sessions that never wrote': {
    leasesMax: 20,
    connectionsMax: 20,
    async exhaust(tenant) {
      const leases = async (): Promise<number> => {
        const listed = await askAsAdmin(
          `http://127.0.0.1:${tenant.ports.admin}/api/leases?limit=1000`,
        );
        return (await listed.json()).leases.length;
      };
      const before = await leases();
      await repeat(60, async () => (await tenant.zookeeper()).close());
      await expect.poll(leases, { timeout: 20_000 }).toBeLessThanOrEqual(before + 20);
    },
  },
  'Redis subscriptions': {
    async exhaust(tenant, neighbour) {
      await reserveTheRest(tenant);
      const client = await tenant.redis();
      const subscribe = (i: number) => client.call('SUBSCRIBE', `${tenant.name}:${i}${text(4000)}`);
      await untilRefused(/^-OOM the subscriptions/, 200, subscribe);
      expect(await (await neighbour.redis()).call('SUBSCRIBE', 'neighbour:x')).toMatch(/:1\r\n$/);
      await client.call('UNSUBSCRIBE', `${tenant.name}:100${text(4000)}`);
      expect(await subscribe(999)).toMatch(/^\*3/);
    },
  },
  'Redis patterns': {
    async exhaust(tenant, neighbour) {
      await reserveTheRest(tenant);
      const subscribe = async (i: number) =>
        (await tenant.redis()).call('PSUBSCRIBE', ...list(200, (n) => `${tenant.name}:${i}:${n}*`));
      await repeat(6, subscribe);
      const [listener, publisher] = [await neighbour.redis(), await neighbour.redis()];
      const script =
        'local n = 0 for i = 1, 1000 do n = n + redis.call("publish", "neighbour:x", "") end return n';
      expect(await publisher.call('EVAL', script, 0)).toBe(':0\r\n');
      await listener.call('PSUBSCRIBE', 'neighbour:*');
      expect(await publisher.call('EVAL', script, 0)).toBe(':1000\r\n');
      await untilRefused(/^-OOM the subscriptions/, 8, (i) => subscribe(6 + i));
    },
  },
  'Redis scripts': {
    async exhaust(tenant, neighbour) {
      const [client, other] = [await tenant.redis(), await neighbour.redis()];
      const [, sha] = (await other.call('SCRIPT', 'LOAD', 'return 7')).split('\r\n');
      await Promise.all(
        list(280, (i) => client.call('EVAL', `return ${i} --${text(63 * KIB)}`, 0)),
      );
      expect(await other.call('EVALSHA', sha!, 0)).toBe(':7\r\n');
    },
  },
  "Consul's tombstones": {
    exhaust: (tenant) =>
      repeat(80, async (i) => {
        const set = (n: number) => ({
          KV: { Verb: 'set', Key: `${tenant.name}/${i}/${n}${text(8000)}` },
        });
        await tenant.ask('consul', 'PUT', '/v1/txn', list(26, set));
        await tenant.ask('consul', 'DELETE', `/v1/kv/${tenant.name}/?recurse`);
      }),
  },
  'Deleted Redis collections, until they are freed': {
    quotaBytes: 11.5 * MIB,
    async exhaust(tenant) {
      const script =
        'for i = 1, 220 do redis.call("rpush", KEYS[1], ARGV[1]) end redis.call("del", KEYS[1])';
      const client = await tenant.redis();
      const keys = list(11, (i) => `${tenant.name}:${i}`);
      for (const key of keys) await client.call('SET', key, text(MIB));
      onTestFinished(async () => void (await client.call('DEL', ...keys)));
      expect(await client.call('EVAL', script, 1, `${tenant.name}:list`, text(22 * KIB))).toMatch(
        /^-OOM/,
      );
    },
  },
  "etcd's history": {
    async exhaust(tenant) {
      const client = await tenant.client('etcd');
      await repeat(90, () => client.put('key', text(200 * KIB)));
    },
  },
  Connections: {
    connectionsMax: 5,
    exhaust: (tenant) => untilRefused(/for this tenant/, 6, () => tenant.redis()),
  },
  'Silent connections with a certificate': {
    connectionsMax: 5,
    async exhaust(tenant) {
      await tenant.presentCertificate(8);
      await tenant.loses(8 * tenant.ports.tls.length - 5);
    },
  },
  "A port's connections, and open files": {
    async exhaust(tenant) {
      await untilRefused(/max number of clients/, REDIS_CLIENTS_MAX, () => tenant.redis());
      await repeat(REDIS_CLIENTS_MAX, () => tenant.socket('redis'));
    },
  },
  'Watches and blocking queries': {
    watchesMax: 10,
    async exhaust(tenant) {
      const client = await tenant.zookeeper();
      const watch = (i: number) => client.call(Op.addWatch, body.addWatch(`/${tenant.name}/${i}`));
      await untilRefused(/^-\d+$/, 11, async (i) => (await watch(i)).error);
    },
  },
  'Redis: requests, replies and messages': {
    async exhaust(tenant) {
      await repeat(7, async () =>
        (await tenant.redis()).write(`*2\r\n$4\r\nECHO\r\n$${3 * MIB + 1}\r\n${text(3 * MIB)}`),
      );
      await tenant.loses();
    },
  },
  'Redis: `MULTI`, `WATCH` and client names': {
    async exhaust(tenant) {
      // Any two of the three fit.
      await repeat(3, async () => {
        const client = await tenant.redis();
        await client.call('CLIENT', 'SETNAME', text(2 * MIB));
        await client.call('WATCH', `${tenant.name}:${text(MIB)}`);
        await client.call('MULTI');
        await client.call('SET', `${tenant.name}:x`, text(2 * MIB));
      });
      await tenant.loses();
    },
  },
  'Redis: tracked keys and prefixes': {
    async exhaust(tenant, neighbour) {
      const [client, other] = [await tenant.redis(), await neighbour.redis()];
      for (const one of [client, other]) await one.call('CLIENT', 'TRACKING', 'ON');
      await repeat(18, (i) => client.call('GET', `${tenant.name}:${i}${text(MIB)}`));
      await tenant.loses();
    },
  },
  'etcd: calls, requests and responses': {
    async exhaust(tenant) {
      const call = tenant.grpc();
      const first = call('Watch/Watch');
      first.write(watchOf(`${tenant.name}/`));
      await once(first, 'data');
      list(20, () => call('KV/Put').write(grpcMessage(Buffer.alloc(MIB), MIB + 1)));
      await tenant.loses();
    },
  },
  'etcd: watchers': {
    async exhaust(tenant) {
      const stream = tenant.grpc()('Watch/Watch').resume();
      list(100, (i) => stream.write(watchOf(`${tenant.name}/${i}${text(100 * KIB)}`)));
      await tenant.loses();
    },
  },
  "etcd: the JSON gateway's requests and responses": {
    exhaust: (tenant) =>
      pile(
        tenant,
        'etcd',
        'POST /v3/election/observe',
        JSON.stringify({ name: btoa(`${tenant.name}/x`) }),
      ),
  },
  'ZooKeeper: watches, requests and replies': {
    async exhaust(tenant) {
      const client = await tenant.zookeeper();
      const path = (i: number): string => `/${tenant.name}/${i}${text(4000)}`;
      await Promise.allSettled(list(4200, (i) => client.call(Op.addWatch, body.addWatch(path(i)))));
      await tenant.loses();
    },
  },
  'Consul: requests, queries and responses': {
    exhaust: (tenant) => pile(tenant, 'consul', `GET /v1/kv/${tenant.name}/x?index=999999999`),
  },
  'Admin port: requests, streams and responses': {
    exhaust: (tenant) => pile(tenant, 'admin', `GET /api/watch?protocol=etcd&key=${tenant.name}/x`),
  },
  'The space that no quota reserves': {
    quotaBytes: 0,
    async exhaust(tenant) {
      const admin = `127.0.0.1:${tenant.ports.admin}`;
      const secret = await addTenant(admin, 'small');
      const client = await tenant.redis();
      for (const bytes of [256 * KIB, 8 * KIB, 0]) {
        await untilRefused(/^-OOM/, 100, (i) =>
          client.call('SET', `${tenant.name}:${bytes}:${i}`, text(bytes)),
        );
      }
      await expect(addTenant(admin, 'big', { quotaBytes: 4 * MIB })).rejects.toThrow(
        `${tenant.name} uses`,
      );
      await client.call('AUTH', secret);
      expect(await client.call('SET', 'small:lock', text(KIB), 'NX')).toBe('+OK\r\n');
    },
  },
};
