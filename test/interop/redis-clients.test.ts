import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import { createClient, createCluster, createSentinel } from 'redis';
import Redlock from 'redlock';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { interopPorts } from '../support/interop-cluster.ts';
import { rounds } from '../support/rounds.ts';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { type RedisTarget, startOurs } from './redis-targets.ts';

/** Client libraries as people use them, at each member in turn, with a rival at the next. */

const python = join(TOOLS, 'redis-py', 'bin', 'python');
const required = process.env.CI !== undefined;

describe.each([1, 2, 3])('client libraries at member %i', (member) => {
  let targets: RedisTarget[] = [];
  let first: RedisTarget;
  let second: RedisTarget;

  beforeAll(async () => {
    targets = await startOurs();
    first = targets[(member - 1) % targets.length]!;
    second = targets[member % targets.length]!;
  });

  afterAll(async () => {
    await Promise.all(targets.map((target) => target.close()));
  });

  it('ioredis: commands, pipelines, scripts, transactions, pub/sub', async () => {
    const [client, other] = [
      new Redis(first.port, first.host),
      new Redis(second.port, second.host),
    ];
    try {
      expect(await client.set('io:lock', 'me', 'PX', 30_000, 'NX')).toBe('OK');
      expect(await other.set('io:lock', 'you', 'PX', 30_000, 'NX')).toBeNull();
      expect(await other.pttl('io:lock')).toBeGreaterThan(1_000);
      const script =
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";
      client.defineCommand('release', { numberOfKeys: 1, lua: script });
      const release = client as unknown as {
        release(key: string, owner: string): Promise<unknown>;
      };
      expect(await release.release('io:lock', 'you')).toBeNull();
      expect(await release.release('io:lock', 'me')).toBe(1);
      const results = await client.multi().set('io:a', '1').incr('io:a').get('io:a').exec();
      expect(results).toEqual([
        [null, 'OK'],
        [null, 2],
        [null, '2'],
      ]);
      const length = rounds(50, 500);
      const pipeline = client.pipeline();
      for (let i = 0; i < length; i++) pipeline.set('io:p', i).get('io:p');
      const replies = (await pipeline.exec())!;
      expect(replies.filter((_, i) => i % 2 === 1).map(([, value]) => Number(value))).toEqual(
        Array.from({ length }, (_, i) => i),
      );
      const message = new Promise((resolve) => other.on('message', (...parts) => resolve(parts)));
      await other.subscribe('io:channel');
      await client.publish('io:channel', 'hello');
      expect(await message).toEqual(['io:channel', 'hello']);
    } finally {
      client.disconnect();
      other.disconnect();
    }
  });

  it('node-redis: RESP3, WATCH, LOCK with a queue', async () => {
    const open = ({ host, port }: RedisTarget) =>
      createClient({ socket: { host, port }, RESP: 3 }).connect();
    const [client, other] = [await open(first), await open(second)];
    try {
      const lock = ['LOCK', 'ACQUIRE', 'nr:lock'];
      const token = Number(await client.sendCommand([...lock, 'me', 'PX', '30000']));
      expect(token).toBeGreaterThan(1);
      const queued = other.sendCommand([...lock, 'you', 'PX', '30000', 'BLOCK', '60000']);
      while (
        ((await client.sendCommand(['LOCK', 'QUEUE', 'nr:lock'])) as unknown as []).length < 1
      );
      await client.sendCommand(['LOCK', 'RELEASE', 'nr:lock', 'me']);
      const next = Number(await queued);
      expect(next).toBeGreaterThan(token);
      await expect(
        client.sendCommand(['GUARD', 'nr:lock', String(token), 'SET', 'nr:data', 'x']),
      ).rejects.toThrow(`FENCED Stale token ${token} for 'nr:lock', current is ${next}`);
      await client.watch('nr:w');
      await other.set('nr:w', '1');
      await expect(client.multi().set('nr:w', '2').exec()).rejects.toThrow();
      expect(await client.get('nr:w')).toBe('1');
      await other.sendCommand(['LOCK', 'RELEASE', 'nr:lock', 'you']);
    } finally {
      client.destroy();
      other.destroy();
    }
  });

  it('redlock over one endpoint: acquire, extend, release, and the next one gets it', async () => {
    const client = new Redis(first.port, first.host);
    const redlock = new Redlock([client as never], { retryCount: 0 });
    try {
      const lock = await redlock.lock('rl:job', 30_000);
      await expect(redlock.lock('rl:job', 30_000)).rejects.toThrow();
      const extended = await lock.extend(90_000);
      expect(await client.pttl('rl:job')).toBeGreaterThan(30_000);
      await extended.unlock();
      await (await redlock.lock('rl:job', 30_000)).unlock();
    } finally {
      client.disconnect();
    }
  });

  it.runIf(existsSync(python) || required)('redis-py: Lock', async () => {
    const program = fileURLToPath(new URL('./redis/lock.py', import.meta.url));
    const args = [program, first.host, String(first.port), second.host, String(second.port)];
    const { stdout } = await promisify(execFile)(python, args);
    expect(stdout.trim()).toBe('ok');
  });
});

/** Clients configured for Sentinels or for Redis Cluster, unchanged but for the addresses. */

const nodes = (ports: readonly number[]) => ports.map((port) => ({ host: '127.0.0.1', port }));
const sentinels = nodes((await interopPorts()).sentinel);
const members = nodes((await interopPorts()).redisCluster);

describe('ports that look like a Sentinel and like Redis Cluster', () => {
  it('serve ioredis', async () => {
    const throughCluster = new RedisCluster(members);
    const throughSentinel = new Redis({ sentinels, name: 'orders' });
    try {
      expect(await throughCluster.mset('faces:a', '1', 'faces:b', '2')).toBe('OK');
      expect(await throughCluster.mget('faces:a', 'faces:b')).toEqual(['1', '2']);
      expect(await throughSentinel.incr('faces:a')).toBe(2);
    } finally {
      throughCluster.disconnect();
      throughSentinel.disconnect();
    }
  });

  it('serve node-redis', async () => {
    const throughCluster = createCluster({ rootNodes: members.map((socket) => ({ socket })) });
    const throughSentinel = createSentinel({ name: 'orders', sentinelRootNodes: sentinels });
    await Promise.all([throughCluster.connect(), throughSentinel.connect()]);
    expect(await throughCluster.set('faces:node', 'x')).toBe('OK');
    expect(await throughSentinel.get('faces:node')).toBe('x');
    throughCluster.destroy();
    throughSentinel.destroy();
  });

  it.runIf(existsSync(python) || required)('serve redis-py', async () => {
    const program = fileURLToPath(new URL('./redis/faces.py', import.meta.url));
    const ports = [sentinels, members].map((all) => all.map(({ port }) => port).join());
    const { stdout } = await promisify(execFile)(python, [program, ...ports]);
    expect(stdout.trim()).toBe('ok');
  });
});

/** Redlock over several servers that are members of one cluster. */

const { redlock: instances } = await interopPorts();
const clients: Redis[] = [];

function redlockOver(ports: readonly number[]): Redlock {
  const servers = ports.map((port) => new Redis(port));
  clients.push(...servers);
  return new Redlock(servers as never[], { retryCount: 0 });
}

afterAll(() => {
  for (const client of clients) client.disconnect();
});

describe('Redlock over three members', () => {
  it('works at ports that are instances of their own', async () => {
    const [one, other] = [redlockOver(instances), redlockOver(instances)];
    const lock = await one.lock('redlock:job', 60_000);
    await expect(other.lock('redlock:job', 60_000)).rejects.toThrow();
    const extended = await lock.extend(60_000);
    await extended.unlock();
    await (await other.lock('redlock:job', 60_000)).unlock();
  });

  it('finds a key of one instance at that instance only', async () => {
    const [first, second] = instances.map((port) => new Redis(port)) as [Redis, Redis];
    clients.push(first, second);
    await first.set('redlock:here', '1', 'EX', 60);
    expect(await second.get('redlock:here')).toBeNull();
    await expect(first.select(1)).rejects.toThrow('DB index is out of range');
    await second.flushall();
    await first.select(0);
    expect(await first.get('redlock:here')).toBe('1');
  });

  it('never succeeds at their common ports, and is recognised', async () => {
    const { redis: ports } = await interopPorts();
    const info = new Redis(ports[0]!);
    clients.push(info);
    const seen = async () =>
      Number(/redlock_on_one_cluster:(\d+)/.exec(await info.info('stats'))?.[1]);
    const before = await seen();
    const mistaken = redlockOver(ports);
    // Recognised when the refusals come close together, which a busy machine may prevent.
    await until(async () => {
      await expect(mistaken.lock('redlock:mistake', 60_000)).rejects.toThrow();
      return (await seen()) > before;
    }, 40_000);
  });
});
