// The pause in writes when three members of etcd are replaced by Lockstep, beside a plain restart
// of etcd. Each key has been written three times, and nothing is compacted.
// Usage: npm run bench -- move [--keys 10000,100000] [--turns N] [--etcd PROGRAM]
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { PutRequest } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { Machines } from '../../../test/interop/etcd/move/members.ts';
import { ETCD, ETCD_NEWEST } from '../../../test/interop/etcd-targets.ts';
import { Etcd } from '../../../test/support/etcd.ts';
import { until } from '../../../test/support/until.ts';
import { printRuntime } from './runtime.ts';

const VERSIONS = 3;
const BATCH = 100;
const VALUE = Buffer.alloc(256, 'v');
/** Up to this many keys, a move may take this much longer than a restart. */
const TARGET = { keys: 10_000, extraSeconds: 5 };

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '10000,100000' },
    turns: { type: 'string', default: '3' },
    etcd: { type: 'string', default: ETCD_NEWEST ?? ETCD ?? 'etcd' },
  },
});
const [sizes, turns] = [values.keys.split(',').map(Number), Number(values.turns)];
if (![...sizes, turns].every((count) => Number.isInteger(count) && count > 0)) {
  console.error('bench: --keys and --turns take whole numbers');
  process.exit(2);
}

async function load(client: Etcd, keys: number): Promise<void> {
  const empty = PutRequest.decode(new Uint8Array(0));
  for (let version = 0; version < VERSIONS; version++) {
    for (let first = 0; first < keys; first += BATCH) {
      const success = Array.from({ length: Math.min(BATCH, keys - first) }, (_, i) => ({
        requestPut: { ...empty, key: Buffer.from(`/keys/${first + i}`), value: VALUE },
      }));
      await client.txn({ success });
    }
  }
}

/** From the signal that stops etcd until a write is acknowledged again. */
async function pauseSeconds(machines: Machines, start: () => Promise<void>): Promise<number> {
  const beginMs = performance.now();
  await machines.stopEtcdQuickly();
  await start();
  const client = new Etcd(machines.all[0]!.port);
  const write = () => client.put('/probe', '', 500).then(Boolean, () => false);
  await until(write, 600_000).finally(() => client.close());
  return (performance.now() - beginMs) / 1000;
}

async function measure(machines: Machines): Promise<{ restart: number; move: number }> {
  const restart = await pauseSeconds(machines, async () => {
    for (const { etcd } of machines.all) etcd.start();
  });
  // All three must have caught up, or their directories would differ.
  for (const { isEtcdHealthy } of machines.all) await until(isEtcdHealthy, 600_000);
  const move = await pauseSeconds(machines, async () => {
    const refusal = (await machines.restore()).find(({ ok }) => !ok);
    if (refusal !== undefined) throw new Error(refusal.output);
    for (const { lockstep } of machines.all) lockstep.start();
  });
  for (const { lockstep, dataDirectory } of machines.all) {
    await lockstep.stop();
    rmSync(join(dataDirectory, 'lockstep-member'), { recursive: true });
  }
  await machines.startEtcd();
  return { restart, move };
}

const median = (numbers: number[]): number => numbers.sort((a, b) => a - b)[numbers.length >> 1]!;

printRuntime();
console.log(`Medians of ${turns} turns, with ${values.etcd}.\n`);
console.log('| Keys | Restart of etcd | Move | Difference |\n| --- | --- | --- | --- |');
for (const keys of sizes) {
  const machines = await Machines.start(values.etcd, 3);
  try {
    const client = new Etcd(machines.all[0]!.port);
    await load(client, keys).finally(() => client.close());
    const results = [];
    for (let turn = 0; turn < turns; turn++) results.push(await measure(machines));
    const restart = median(results.map((one) => one.restart));
    const move = median(results.map((one) => one.move));
    const cells = [restart, move, move - restart].map((seconds) => `${seconds.toFixed(1)} s`);
    console.log(`| ${keys.toLocaleString('en-US')} | ${cells.join(' | ')} |`);
    if (keys <= TARGET.keys && move - restart >= TARGET.extraSeconds) {
      console.error(`bench: the difference must be under ${TARGET.extraSeconds} s`);
      process.exitCode = 1;
    }
  } finally {
    await machines.remove();
  }
}
