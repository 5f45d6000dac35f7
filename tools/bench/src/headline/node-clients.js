// The callers of one Node.js process. It takes the arguments and the input of the Go program.
import { createInterface } from 'node:readline';
import { connect } from '@lockstep/client';
import { Redis } from 'ioredis';

const [workload = '', callers, address = ''] = process.argv.slice(2);

/** @type {() => Promise<(name: string, caller: number) => Promise<unknown>>} */
async function open() {
  if (workload.startsWith('node-client')) {
    const client = await connect({ endpoints: address });
    return (name) => client.withLock(name, () => undefined);
  }
  // A waiting `BLOCK` holds up its connection, so each caller has its own.
  const dial = () => new Redis(`redis://${address}`);
  const connections = Array.from({ length: Number(callers) }, dial);
  await Promise.all(connections.map((redis) => redis.ping()));
  return async (name, caller) => {
    const redis = /** @type {Redis} */ (connections[caller]);
    const owner = `caller-${caller}`;
    await redis.call('LOCK', 'ACQUIRE', name, owner, 'PX', 15_000, 'BLOCK', 0);
    await redis.call('LOCK', 'RELEASE', name, owner);
  };
}

const cycle = await open();
console.log('ready');
for await (const line of createInterface({ input: process.stdin })) {
  const [settleMs = 0, ms = 0] = line.split(' ').map(Number);
  const from = performance.now() + settleMs;
  /** @type {number[]} */
  const times = [];
  let operations = 0;
  const loops = Array.from({ length: Number(callers) }, async (_, n) => {
    const name = `bench/node-${workload.endsWith('own-lock') ? n : 'all'}`;
    for (let start = performance.now(); start < from + ms; operations++) {
      await cycle(name, n);
      const end = performance.now();
      if (end >= from && end < from + ms) times.push(end - start);
      start = end;
    }
  });
  await Promise.all(loops);
  times.sort((a, b) => a - b);
  const [p50Ms, p99Ms] = [0.5, 0.99].map((share) => times[Math.floor(times.length * share)] ?? ms);
  console.log(JSON.stringify({ perSecond: (times.length * 1000) / ms, p50Ms, p99Ms, operations }));
}
process.exit();
