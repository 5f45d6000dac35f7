import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import { createCluster, createSentinel } from 'redis';
import { describe, expect, it } from 'vitest';
import { interopPorts } from '../support/interop-cluster.ts';
import { PYTHON } from './redis/lock-client.ts';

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

  it.runIf(existsSync(PYTHON) || process.env.CI !== undefined)('serve redis-py', async () => {
    const program = new URL('./redis/faces.py', import.meta.url).pathname;
    const ports = [sentinels, members].map((all) => all.map(({ port }) => port).join());
    const { stdout } = await promisify(execFile)(PYTHON, [program, ...ports]);
    expect(stdout.trim()).toBe('ok');
  });
});
