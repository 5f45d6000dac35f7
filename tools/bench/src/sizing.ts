// The memory and disk that a member takes for keys, locks and connections. It needs Linux.
// Usage: npm run bench -- sizing [--items N] [--connections N]
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect } from '@lockstep/client';
import type { Cluster, MemberPorts } from '../../../test/support/cluster.ts';
import { RawClient } from '../../../test/support/redis.ts';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { countOf, text } from './options.ts';
import { askRedis, askZooKeeper } from './requests.ts';
import { printRuntime } from './runtime.ts';
import { startLockstep } from './sides.ts';

const BATCH = 100;
/** Lets the checkpoint take the last changes. */
const SETTLE_MS = 5000;
const HOUR_MS = 3_600_000;
const MIB = 2 ** 20;

const { values } = parseArgs({ options: { items: text('100000'), connections: text('5000') } });
const items = countOf('items', values.items, 1, 1e6);
const connections = countOf('connections', values.connections, 1, 9000);

const nameOf = (n: number): string => `item-${String(n).padStart(15, '0')}`;

/** Of the present row's member. */
let ports: MemberPorts;
const opened: { close(): unknown }[] = [];
async function kept<T extends { close(): unknown }>(opening: Promise<T>): Promise<T> {
  const client = await opening;
  opened.push(client);
  return client;
}
const etcd = () =>
  kept(connect({ endpoints: `127.0.0.1:${ports.etcd}`, timeout: 60_000, grace: 0 }));
const redis = () => kept(RawClient.open(ports.redis));
const zookeeper = () => kept(ZooKeeper.open(ports.zookeeper, 40_000));

type Load = (count: number) => Promise<void>;

/** Calls `add` for each number, with what `open` has returned. */
function load<T>(open: () => Promise<T>, add: (client: T, n: number) => Promise<unknown>): Load {
  return async (count) => {
    const client = await open();
    for (let first = 0; first < count; first += BATCH) {
      const length = Math.min(BATCH, count - first);
      await Promise.all(Array.from({ length }, (_, at) => add(client, first + at)));
    }
  };
}

const writer = async () => (await etcd()).lock('writer', { ttl: HOUR_MS });
const nothing = async (): Promise<void> => undefined;
const ITEMS: Readonly<Record<string, Load>> = {
  'etcd keys': load(writer, (hold, n) => hold.commit([{ put: nameOf(n), value: randomUUID() }])),
  znodes: load(zookeeper, (session, n) =>
    askZooKeeper(session, Op.create, body.create(`/${nameOf(n)}`, randomUUID())),
  ),
  'Redis locks': load(redis, (client, n) =>
    askRedis(client, ['SET', nameOf(n), randomUUID(), 'NX', 'PX', String(HOUR_MS)]),
  ),
  'Node.js locks': load(etcd, (client, n) =>
    client.lock(nameOf(n), { ttl: HOUR_MS, owner: randomUUID() }),
  ),
};
const CONNECTIONS: Readonly<Record<string, Load>> = {
  'Redis connections': load(nothing, async () => askRedis(await redis(), ['PING'])),
  'Node.js clients': load(nothing, etcd),
};

async function usageOf({ members, directory }: Cluster) {
  await sleep(SETTLE_MS);
  const status = await (await fetch(`http://127.0.0.1:${ports.admin}/status`)).json();
  const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${members[0]!.pid}/status`, 'utf8'))![1];
  const checkpoints = join(directory, 'n1', 'images');
  const sizes = readdirSync(checkpoints, { recursive: true, encoding: 'utf8' }).map(
    (file) => (statSync(join(checkpoints, file), { throwIfNoEntry: false })?.blocks ?? 0) * 512,
  );
  return {
    data: (status as { self: { memoryBytes: number } }).self.memoryBytes,
    peak: Number(peak) * 1024,
    disk: sizes.reduce((sum, size) => sum + size, 0),
  };
}

async function printRow(name: string, count: number, fill: Load): Promise<void> {
  // The heap of a machine with 1 GiB.
  const { cluster } = await startLockstep({ members: 1, nodeArgs: ['--max-old-space-size=768'] });
  ({ ports } = cluster.members[0]!);
  try {
    const before = await usageOf(cluster);
    await fill(count);
    const after = await usageOf(cluster);
    const each = (['data', 'peak', 'disk'] as const).map((of) => (after[of] - before[of]) / count);
    const cells = [...each, after.peak / MIB].map((cell) => Math.round(cell).toLocaleString('en'));
    console.log(`| ${count.toLocaleString('en')} ${name} | ${cells.join(' | ')} |`);
  } finally {
    while (opened.length > 0) await Promise.all(opened.splice(-BATCH).map((one) => one.close()));
    await cluster.stop();
  }
}

printRuntime();
console.log('| Load | Data | Memory | Disk | Process, MiB |\n| --- | ---: | ---: | ---: | ---: |');
for (const [name, fill] of Object.entries(ITEMS)) await printRow(name, items, fill);
for (const [name, fill] of Object.entries(CONNECTIONS)) await printRow(name, connections, fill);
