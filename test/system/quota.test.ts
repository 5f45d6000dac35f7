import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type MemberPorts } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";

describe('a quota that one protocol uses up', () => {
  let cluster: Cluster;
  let ports: MemberPorts;
  beforeAll(async () => {
    cluster = await Cluster.start(1, ['--quota-backend-bytes', '100000']);
    ports = cluster.members[0]!.ports;
  });
  afterAll(() => cluster?.stop());

  it('refuses every protocol in its own words what would add, until something is deleted', async () => {
    const [etcd, redis] = [new Etcd(ports.etcd), await Redis.open(ports.redis)];
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 30_000);
    await etcd.put('kept', 'x');
    await zookeeper.call(Op.create, body.create('/kept', 'x'));
    const text = (reply: unknown): string => (reply instanceof Error ? reply.message : `${reply}`);
    const set = async (key: string) => text(await redis.call('SET', key, 'x'.repeat(10_000)));
    // The flag counts as soon as the cluster is at its feature level.
    await until(async () => (await set(`k${Math.random()}`)) === OUT_OF_MEMORY, 60_000);
    await expect(etcd.put('a', 'b')).rejects.toThrow('8 RESOURCE_EXHAUSTED');
    expect((await zookeeper.call(Op.create, body.create('/a', 'x'))).error).toBe(-125);
    expect((await zookeeper.call(Op.setData, body.setData('/kept', 'y'))).error).toBe(-125);
    expect(text(await redis.call('EVAL', "return redis.call('SET', 'k', 'v')", 0))).toContain(
      'OOM',
    );
    const replies = [redis.call('MULTI'), redis.call('SET', 'k', 'v'), redis.call('EXEC')];
    expect(text((await Promise.all(replies))[2])).toMatch(/^EXECABORT .*OOM/);
    // Reading and deleting go on; one protocol's space is another's.
    expect((await etcd.prefix('kept')).count).toBe(1);
    await etcd.delete('kept');
    expect((await zookeeper.call(Op.delete, body.delete('/kept'))).error).toBe(0);
    expect(await redis.call('FLUSHALL')).toBe('OK');
    await etcd.put('a', 'b');
    expect((await zookeeper.call(Op.create, body.create('/a', 'x'))).error).toBe(0);
    expect(await set('k')).toBe('OK');
    for (const client of [etcd, redis, zookeeper]) client.close();
  });
});
