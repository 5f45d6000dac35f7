// How fast a group is balanced after a join and an exit, and what a settled one sends.
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Client, connect, type Hold } from '../../../packages/client/src/index.ts';
import { printRuntime } from './runtime.ts';
import { sent } from './sent-requests.ts';
import { startLockstep } from './sides.ts';

const INSTANCES = 20;
const TURNS = 5;
const SETTLED_MS = 10_000;
const BALANCE_MS_MAX = 180_000;

const { values } = parseArgs({
  options: { partitions: { type: 'string', default: '1000,10000' } },
});

interface Instance {
  readonly client: Client;
  held: number;
}

const median = (all: number[]): number => all.sort((a, b) => a - b)[all.length >> 1]!;

async function measure(addresses: readonly string[], partitions: number): Promise<void> {
  const instances: Instance[] = [];
  let grants = 0;
  let onChange = (): void => undefined;

  async function join(): Promise<void> {
    const first = instances.length % addresses.length;
    const endpoints = [...addresses.slice(first), ...addresses.slice(0, first)];
    const instance = { client: await connect({ endpoints }), held: 0 };
    instances.push(instance);
    void instance.client.share(
      `group-${partitions}`,
      { partitions },
      async ({ stopping }: Hold) => {
        instance.held += 1;
        grants += 1;
        onChange();
        await new Promise((resolve) => stopping.addEventListener('abort', resolve));
        instance.held -= 1;
      },
    );
  }

  function balanced(): Promise<void> {
    return new Promise((resolve, reject) => {
      setTimeout(reject, BALANCE_MS_MAX, new Error('the group was not balanced in time')).unref();
      onChange = () => {
        const shares = instances.map(({ held }) => held);
        const isWhole = shares.reduce((sum, held) => sum + held) === partitions;
        if (isWhole && Math.max(...shares) - Math.min(...shares) <= 1) resolve();
      };
      onChange();
    });
  }

  /** Its requests include the watches that the new holders start. */
  async function change(act: () => Promise<void>, least: number): Promise<number[]> {
    const [since, before, requests] = [performance.now(), grants, sent.others];
    await act();
    await balanced();
    const ms = performance.now() - since;
    await sleep(500);
    return [ms, (grants - before) / least, sent.others - requests];
  }

  for (let count = 0; count < INSTANCES; count++) await join();
  await balanced();
  await sleep(2000);
  const results = { join: [] as number[][], exit: [] as number[][] };
  for (let turn = 0; turn < TURNS; turn++) {
    results.join.push(await change(join, Math.floor(partitions / (INSTANCES + 1))));
    const [{ client, held }] = instances.splice(turn, 1) as [Instance];
    results.exit.push(await change(() => client.close(), held));
  }
  for (const [event, turns] of Object.entries(results)) {
    const [ms, moves, requests] = [0, 1, 2].map((at) => turns.map((turn) => turn[at]!));
    console.log(
      `${partitions} partitions, ${event}: ${median(ms!).toFixed(0)} ms ` +
        `(longest ${Math.max(...ms!).toFixed(0)}), ${median(requests!)} requests, ` +
        `at most ${Math.max(...moves!).toFixed(2)} of the fewest moves`,
    );
  }
  await sleep(SETTLED_MS);
  Object.assign(sent, { renewals: 0, others: 0 });
  await sleep(SETTLED_MS);
  const { renewals, others } = sent;
  console.log(`settled for ${SETTLED_MS / 1000} s: ${renewals} renewals, ${others} other messages`);
  await Promise.all(instances.map(({ client }) => client.close()));
}

printRuntime();
const servers = await startLockstep();
try {
  const addresses = (await servers.ports('etcd')).map((port) => `127.0.0.1:${port}`);
  for (const count of values.partitions.split(',')) await measure(addresses, Number(count));
} finally {
  await servers.stop();
}
