// What forwarding adds to a lock cycle, and how long clients wait during a cut-over.
// Usage: npm run bench -- cut-over [--locks N] [--turns N]
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { RawClient } from '../../../test/support/redis.ts';
import { startGenerator, type Turn } from './headline/generator.ts';
import { buildProgram } from './headline/program.ts';
import { median } from './headline/table.ts';
import { LOCKSTEP, startLockstep, startRedis } from './processes.ts';
import { askRedis, askRedisAt, expectReply, RELEASE } from './requests.ts';
import { printRuntime } from './runtime.ts';

const BASE_PORT = 25_300;
const OLD_PORT = BASE_PORT + 50;

const { values } = parseArgs({
  options: { locks: { type: 'string', default: '10000' }, turns: { type: 'string', default: '3' } },
});
const [locks, turns] = [Number(values.locks), Number(values.turns)];
if (![locks, turns].every((value) => Number.isInteger(value) && value > 0)) {
  console.error('bench: --locks and --turns take whole numbers');
  process.exit(2);
}

/** The commands that take one lock. */
const SHAPES: Readonly<Record<string, (key: string) => string[][]>> = {
  'SET NX PX': (key) => [['SET', key, 'x'.repeat(32), 'NX', 'PX', '600000']],
  "Redisson's hash": (key) => [
    ['HSET', key, 'x'.repeat(40), '1'],
    ['PEXPIRE', key, '600000'],
  ],
};

async function cycles(ports: readonly number[], clients: number, ms: number): Promise<Turn> {
  const generator = await startGenerator(
    { name: `port ${ports[0]}`, ports: async () => ports, cpuMs: () => Number.NaN },
    { workload: 'redis-lock', clients, members: 'spread', valueBytes: 0 },
  );
  return generator.turn(ms).finally(() => generator.close());
}

/** Runs `work` with a new Redis, and a new cluster that forwards to it. */
async function whileForwarding<T>(
  work: (ports: readonly number[], cutOver: () => Promise<unknown>) => Promise<T>,
): Promise<T> {
  const [old, cluster] = await Promise.all([startRedis(OLD_PORT), startLockstep(BASE_PORT, [])]);
  const words = [LOCKSTEP, 'import', 'redis', `127.0.0.1:${OLD_PORT}`];
  const admin = ['--admin', `127.0.0.1:${cluster.admin[0]}`];
  const run = (...flags: string[]) =>
    promisify(execFile)(process.execPath, [...words, ...admin, ...flags]);
  try {
    await askRedisAt(OLD_PORT, [['CONFIG', 'SET', 'appendonly', 'no']]);
    await run('--forward');
    // The server has no configuration file.
    return await work(cluster.redis, () => run('--cut-over', '--accept-risks'));
  } finally {
    await Promise.all([cluster.stop(), old.stop()]);
  }
}

printRuntime();
buildProgram();
await whileForwarding(async (ports) => {
  await cycles(ports, 50, 2000);
  for (const clients of [1, 50]) {
    const results: Record<string, Turn[]> = { direct: [], forwarded: [] };
    for (let turn = 0; turn < turns; turn++) {
      results.direct!.push(await cycles([OLD_PORT], clients, 700));
      results.forwarded!.push(await cycles(ports, clients, 700));
    }
    for (const [way, all] of Object.entries(results)) {
      const rate = Math.round(median(all.map(({ perSecond }) => perSecond)));
      const ms = median(all.map(({ p50Ms }) => p50Ms)).toFixed(3);
      console.log(`${clients} clients, ${way}: ${ms} ms for a cycle, ${rate} cycles/s`);
    }
  }
});

for (const [shape, take] of Object.entries(SHAPES)) {
  const waits: number[] = [];
  for (let turn = 0; turn < turns; turn++) {
    const waitMs = await whileForwarding(async (ports, cutOver) => {
      await askRedisAt(OLD_PORT, Array.from({ length: locks }, (_, i) => take(`held:${i}`)).flat());
      const [loaded] = await askRedisAt(ports[0]!, [['SCRIPT', 'LOAD', RELEASE]]);
      const sha = loaded!.split('\r\n')[1]!;
      let [longestMs, isDone] = [0, false];
      const probing = ports.map(async (port, id) => {
        const client = await RawClient.open(port);
        const timed = async (command: string[], wanted: string): Promise<void> => {
          const askedMs = performance.now();
          await expectReply(askRedis(client, command), wanted);
          longestMs = Math.max(longestMs, performance.now() - askedMs);
          await sleep(5);
        };
        // The last request follows the cut-over.
        for (let isLast = false; !isLast;) {
          isLast = isDone;
          await timed(['SET', `probe:${id}`, 'me', 'NX', 'PX', '30000'], '+OK');
          await timed(['EVALSHA', sha, '1', `probe:${id}`, 'me'], ':1');
        }
        client.close();
      });
      await cutOver().finally(() => {
        isDone = true;
      });
      await Promise.all(probing);
      const keys = Number((await askRedisAt(ports[0]!, [['DBSIZE']]))[0]?.slice(1));
      if (!(keys >= locks)) throw new Error(`only ${keys} keys arrived`);
      return longestMs;
    });
    waits.push(Math.round(waitMs));
  }
  console.log(`${locks} locks as ${shape}: the longest wait was ${waits.join(', ')} ms`);
}
