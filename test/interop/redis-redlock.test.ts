import { Redis } from 'ioredis';
import Redlock from 'redlock';
import { afterAll, describe, expect, it } from 'vitest';
import { interopPorts } from '../support/interop-cluster.ts';
import { until } from '../support/until.ts';
import { startOurs } from './redis-targets.ts';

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
    const members = await startOurs();
    const info = new Redis(members[0]!.port);
    clients.push(info);
    const seen = async () =>
      Number(/redlock_on_one_cluster:(\d+)/.exec(await info.info('stats'))?.[1]);
    const before = await seen();
    const mistaken = redlockOver(members.map(({ port }) => port));
    // Recognised when the refusals come close together, which a busy machine may prevent.
    await until(async () => {
      await expect(mistaken.lock('redlock:mistake', 60_000)).rejects.toThrow();
      return (await seen()) > before;
    }, 40_000);
  });
});
