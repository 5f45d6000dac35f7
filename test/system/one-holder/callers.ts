// The connections of a test, which end with it.
import { Redis as Ioredis, type RedisOptions } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis } from '../../support/redis.ts';
import { ZooKeeper } from '../../support/zookeeper.ts';

/** After this long, an impatient caller gives up. */
export const LIMIT_MS = 400;

function closing<T extends { close(): void }>(client: T): T {
  onTestFinished(() => client.close());
  return client;
}

export async function etcdAt(member: Member): Promise<Etcd> {
  const etcd = closing(new Etcd(member.ports.etcd));
  await etcd.ready(30_000);
  return etcd;
}

export async function redisAt(member: Member): Promise<Redis> {
  const redis = closing(await Redis.open(member.ports.redis));
  await redis.call('PING');
  return redis;
}

export async function zooKeeperAt(member: Member): Promise<ZooKeeper> {
  return closing(await ZooKeeper.attach(member.ports.zookeeper, 40_000));
}

export async function ioredis(options: Omit<RedisOptions, 'replyMapping'>): Promise<Ioredis> {
  const client = new Ioredis({ host: '127.0.0.1', ...options }).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  await client.ping();
  return client;
}

/**
 * Waits until all that a member has submitted is applied or dropped. Its commands keep their
 * order, so one write follows its old requests, and a second one follows their clean-ups.
 */
export async function drain(member: Member): Promise<void> {
  for (const value of ['requests', 'clean-ups']) {
    await expect.poll(async () => (await redisAt(member)).call('SET', 'drained', value)).toBe('OK');
  }
}
