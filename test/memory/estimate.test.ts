// @module-tag search

import { afterEach, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { isLong } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { Clients, FILLERS, range } from './fillers.ts';

/**
 * The estimate leaves out the member's bounded caches, which remember up to 200,000 changes or
 * holders. These kinds exceed it while those caches grow, so their warm-up fills them first.
 */
const WARM_UP: Readonly<Record<string, number>> = {
  'redis SET lock': 225_000,
  'redis LOCK': 25_000,
  'redis stream entry': 225_000,
  'etcd old version': 225_000,
  // These fill only the admin port's 65,536 newest changes of locks.
  'zookeeper ephemeral node': 70_000,
  'zookeeper ephemeral node with new data': 70_000,
  'zookeeper lock': 70_000,
};
/** How far those caches may lift the heap above the estimate: twice what they take. */
const CACHES_MAX_MIB = 32;
const ITEMS = 20_000;
const BATCH = 500;

/** Loaded into the member: on SIGUSR2 it collects garbage and prints its heap. */
const REPORTER = encodeURIComponent(
  "process.on('SIGUSR2',()=>{gc();gc();console.log('heap',process.memoryUsage().heapUsed,'.')})",
).replaceAll("'", '%27');
const NODE_OPTIONS = `--expose-gc --import=data:text/javascript,${REPORTER}`;

async function measure(member: Member): Promise<{ heap: number; estimate: number }> {
  // Until the checkpoint has taken the last changes.
  await pass(400);
  member.output = '';
  member.signal('SIGUSR2');
  const printed = () => /heap (\d+) \./.exec(member.output)?.[1];
  await until(async () => printed() !== undefined, 30_000);
  return { heap: Number(printed()), estimate: (await member.status())!.self.memoryBytes! };
}

describe.runIf(isLong)('the estimate by which writes are refused', () => {
  let cluster: Cluster;
  afterEach(() => cluster?.stop());

  it.each(Object.entries(FILLERS))('covers the heap of a %s', async (kind, fill) => {
    cluster = await Cluster.start(1, [], { env: () => ({ NODE_OPTIONS }) });
    const member = cluster.members[0]!;
    await until(async () => (await member.status())!.self.memoryLimitBytes! > 0, 30_000);
    const clients = await Clients.open(member.ports);
    const write = async (from: number, to: number) => {
      for (let first = from; first < to; first += BATCH) {
        expect(await fill(clients, range(first, BATCH))).toBeUndefined();
      }
      return measure(member);
    };
    const warmUp = WARM_UP[kind] ?? 5000;
    const empty = await measure(member);
    const before = await write(0, warmUp);
    const after = await write(warmUp, warmUp + ITEMS);
    clients.close();
    const heap = Math.round((after.heap - before.heap) / ITEMS);
    const estimate = Math.round((after.estimate - before.estimate) / ITEMS);
    const excess = after.heap - empty.heap - (after.estimate - empty.estimate);
    const excessMib = Math.round(excess / 2 ** 20);
    console.log(`${kind}: ${heap} bytes of heap, ${estimate} estimated; ${excessMib} MiB above`);
    expect(excessMib).toBeLessThan(CACHES_MAX_MIB);
    expect(heap).toBeLessThan(estimate);
  });
});
