// Callers that give up on a request at one member, and carry on at another.
import { expect } from 'vitest';
import { LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import type { Member } from '../../support/cluster.ts';
import { pass } from '../../support/until.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { etcdAt, LIMIT_MS, redisAt, zooKeeperAt } from './callers.ts';

interface Steps {
  /** Sends the request to the faulty member, and stops waiting for it. */
  giveUp(): Promise<unknown>;
  /** Repeats it at the other member, and then writes something newer. */
  carryOn(): Promise<unknown>;
  /** What the old request would change. */
  read(): Promise<unknown>;
}

type Story = (faulty: Member, other: Member, key: string) => Promise<Steps>;

const ignore = (): void => undefined;

/** A call or socket stays open if the caller's FIN is held up too, or if it only drops the reply. */
type Left = 'closed' | 'open';

function abandon(left: Left, call: (limitMs?: number) => Promise<unknown>): Promise<void> {
  if (left === 'closed') return expect(call(LIMIT_MS)).rejects.toThrow();
  call().catch(ignore);
  return pass(LIMIT_MS);
}

const etcdUnlock =
  (left: Left): Story =>
  async (faulty, other, name) => {
    const [first, second] = [await etcdAt(faulty), await etcdAt(other)];
    const request = { name: Buffer.from(name), lease: await first.grant(600) };
    const { key } = await first.call(LOCK.lock, request);
    return {
      giveUp: () => abandon(left, (ms) => first.call(LOCK.unlock, { key }, ms)),
      async carryOn() {
        await second.call(LOCK.unlock, { key });
        await second.call(LOCK.lock, request);
      },
      read: async () => (await second.range({ key })).kvs[0]?.createRevision,
    };
  };

const etcdPut =
  (left: Left): Story =>
  async (faulty, other, key) => {
    const [first, second] = [await etcdAt(faulty), await etcdAt(other)];
    await first.put(key, 'first');
    return {
      giveUp: () => abandon(left, (ms) => first.put(key, 'old', ms)),
      async carryOn() {
        await second.put(key, 'old');
        await second.put(key, 'new');
      },
      read: async () => String((await second.range({ key: Buffer.from(key) })).kvs[0]?.value),
    };
  };

const redisWrite =
  (left: Left, command: string, ...args: string[]): Story =>
  async (faulty, other, key) => {
    const first = await redisAt(faulty);
    await first.call('SET', key, '1', 'NX', 'EX', '600');
    return {
      async giveUp() {
        first.call(command, key, ...args).catch(ignore);
        await pass(LIMIT_MS);
        if (left === 'closed') first.close();
      },
      async carryOn() {
        const second = await redisAt(other);
        expect(await second.call(command, key, ...args)).not.toBeInstanceOf(Error);
        const asLock = command === 'DEL' ? ['NX', 'EX', '600'] : [];
        expect(await second.call('SET', key, '100', ...asLock)).toBe('OK');
      },
      read: async () => (await redisAt(other)).call('GET', key),
    };
  };

/** The newer request changes no record. `KEY` stands for the key. */
const redisLines =
  (before: readonly string[], old: string, newer: string): Story =>
  async (faulty, other, key) => {
    const [first, second] = [await redisAt(faulty), await redisAt(other)];
    const words = (line: string): string[] => line.replace('KEY', key).split(' ');
    for (const line of before) await first.call(...words(line));
    return {
      giveUp: () => abandon('open', () => first.call(...words(old))),
      carryOn: async () => expect(await second.call(...words(newer))).not.toBeInstanceOf(Error),
      read: () => second.call('GET', key),
    };
  };

const REENTER = 'LOCK ACQUIRE KEY me EX 600 REENTRANT';

type Request = (path: string) => [op: number, body: Buffer];

const zooKeeperWrite =
  (old: Request, newer: Request): Story =>
  async (faulty, other, key) => {
    const path = `/${key}`;
    const first = await zooKeeperAt(faulty);
    await first.call(Op.create, body.create(path, 'first'));
    return {
      async giveUp() {
        first.call(...old(path)).catch(ignore);
        await pass(LIMIT_MS);
        first.close();
      },
      async carryOn() {
        const second = await zooKeeperAt(other);
        expect((await second.call(...old(path))).error).toBe(0);
        expect((await second.call(...newer(path))).error).toBe(0);
      },
      async read() {
        const reader = await zooKeeperAt(other);
        await reader.call(Op.sync, body.path(path));
        return (await reader.get(path))?.data;
      },
    };
  };

const EPHEMERAL = 1;

export const STORIES: Readonly<Record<string, Story>> = {
  'etcd Unlock': etcdUnlock('closed'),
  'etcd Put': etcdPut('closed'),
  'Redis DEL': redisWrite('closed', 'DEL'),
  'Redis SET': redisWrite('closed', 'SET', '2'),
  'Redis DEL on an open socket': redisWrite('open', 'DEL'),
  'Redis release of one of two holds': redisLines(
    [REENTER, REENTER],
    'LOCK RELEASE KEY me',
    'LOCK RELEASE KEY me',
  ),
  'ZooKeeper delete': zooKeeperWrite(
    (path) => [Op.delete, body.delete(path)],
    (path) => [Op.create, body.create(path, 'new', EPHEMERAL)],
  ),
  'ZooKeeper setData': zooKeeperWrite(
    (path) => [Op.setData, body.setData(path, 'old')],
    (path) => [Op.setData, body.setData(path, 'new')],
  ),
};

/** By default, these are applied: they count, or their caller gives up unseen. */
export const STRICT_STORIES: Readonly<Record<string, Story>> = {
  'etcd Unlock that is not cancelled': etcdUnlock('open'),
  'etcd Put that is not cancelled': etcdPut('open'),
  'Redis INCR': redisWrite('closed', 'INCR'),
  'Redis SET on an open socket': redisWrite('open', 'SET', '2'),
  'Redis SET before a DEL of nothing': redisLines([], 'SET KEY old', 'DEL KEY'),
};
