import { PutRequest } from '../../packages/adapter-etcd/src/gen/rpc.ts';
import type { MemberPorts } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

/** One connection for each protocol. */
export class Clients {
  readonly etcd: Etcd;
  readonly redis: Redis;
  readonly zookeeper: ZooKeeper;

  private constructor(etcd: Etcd, redis: Redis, zookeeper: ZooKeeper) {
    this.etcd = etcd;
    this.redis = redis;
    this.zookeeper = zookeeper;
  }

  static async open(ports: MemberPorts): Promise<Clients> {
    const zookeeper = await ZooKeeper.attach(ports.zookeeper, 40_000);
    return new Clients(new Etcd(ports.etcd), await Redis.open(ports.redis), zookeeper);
  }

  close(): void {
    for (const client of [this.etcd, this.redis, this.zookeeper]) client.close();
  }
}

/** Writes items with these numbers. Resolves to the protocol's error when one was refused. */
export type Filler = (clients: Clients, numbers: number[]) => Promise<string | undefined>;

export const range = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => first + i);

/** 20 bytes. */
export const nameOf = (n: number): string => `item-${String(n).padStart(15, '0')}`;
/** 36 bytes, like a UUID. */
const ownerOf = (n: number): string => String(n).padStart(36, 'x');
const HOUR_MS = 3_600_000;

const redis =
  (command: (n: number) => (string | number)[]): Filler =>
  async ({ redis: client }, numbers) => {
    const replies = await Promise.all(client.pipeline(numbers.map(command)));
    return replies.find((reply) => reply instanceof Error)?.message;
  };

const refusalOf = async (calls: Promise<unknown>[]): Promise<string | undefined> =>
  (await Promise.allSettled(calls)).find((call) => call.status === 'rejected')?.reason.message;

const EMPTY_PUT = PutRequest.decode(new Uint8Array(0));
const PUTS_PER_TXN = 100;

const etcd =
  (keyOf: (n: number) => string, value: (n: number) => string): Filler =>
  ({ etcd: client }, numbers) => {
    const puts = numbers.map((n) => ({
      requestPut: { ...EMPTY_PUT, key: Buffer.from(keyOf(n)), value: Buffer.from(value(n)) },
    }));
    return refusalOf(
      range(0, Math.ceil(puts.length / PUTS_PER_TXN)).map((i) =>
        client.txn({ success: puts.slice(i * PUTS_PER_TXN, (i + 1) * PUTS_PER_TXN) }),
      ),
    );
  };

const zookeeper =
  (request: (n: number) => Buffer, type: number = Op.create): Filler =>
  async ({ zookeeper: client }, numbers) => {
    const replies = await Promise.all(numbers.map((n) => client.call(type, request(n))));
    client.frames.length = 0;
    return replies.find(({ error }) => error !== 0)?.error.toString();
  };

/** Every kind of data that takes memory. */
export const FILLERS = {
  'redis key': redis((n) => ['SET', nameOf(n), ownerOf(n)]),
  'redis SET lock': redis((n) => ['SET', nameOf(n), ownerOf(n), 'NX', 'PX', HOUR_MS]),
  'redis LOCK': redis((n) => ['LOCK', 'ACQUIRE', nameOf(n), ownerOf(n), 'PX', HOUR_MS]),
  'redis small hash': redis((n) => ['HSET', nameOf(n), ownerOf(n), 1]),
  'redis field of a small hash': redis((n) => ['HSET', nameOf(n >> 3), nameOf(n), ownerOf(n)]),
  'redis field of a large hash': redis((n) => ['HSET', 'hash', nameOf(n), ownerOf(n)]),
  'redis set member': redis((n) => ['SADD', 'set', nameOf(n)]),
  'redis sorted set member': redis((n) => ['ZADD', 'zset', n + 0.5, nameOf(n)]),
  'redis list item': redis((n) => ['RPUSH', 'list', nameOf(n)]),
  'redis stream entry': redis((n) => ['XADD', 'stream', '*', 'name', nameOf(n)]),
  'redis small stream': redis((n) => ['XADD', nameOf(n), '*', 'name', nameOf(n)]),
  'redis script': redis((n) => ['SCRIPT', 'LOAD', `return '${ownerOf(n)}'`]),
  fence: redis((n) => ['GUARD', 'HIGH', nameOf(n), 1, 'DEL', 'nothing']),
  'etcd key': etcd(nameOf, ownerOf),
  'etcd old version': etcd((n) => nameOf(n % PUTS_PER_TXN), ownerOf),
  'etcd lease': ({ etcd: client }, numbers) => refusalOf(numbers.map(() => client.grant(3600))),
  'zookeeper node': zookeeper((n) => body.create(`/${nameOf(n)}`, ownerOf(n))),
  'zookeeper ephemeral node': zookeeper((n) => body.create(`/${nameOf(n)}`, ownerOf(n), 1)),
  'zookeeper ephemeral node with new data': async (clients, numbers) =>
    (await zookeeper((n) => body.create(`/${nameOf(n)}`, '', 1))(clients, numbers)) ??
    zookeeper((n) => body.setData(`/${nameOf(n)}`, ownerOf(n)), Op.setData)(clients, numbers),
  'zookeeper ephemeral node with long data': zookeeper((n) =>
    body.create(`/${nameOf(n)}`, ownerOf(n).repeat(15), 1),
  ),
  'zookeeper lock': zookeeper((n) =>
    n % 2 === 0
      ? body.create(`/${nameOf(n)}`)
      : body.create(`/${nameOf(n - 1)}/_c_${ownerOf(n)}-lock-`, '', 3),
  ),
  'zookeeper node with one child': zookeeper((n) =>
    body.create(`/${nameOf(n >> 1)}${n % 2 === 0 ? '' : '/child'}`, ownerOf(n)),
  ),
} satisfies Record<string, Filler>;
