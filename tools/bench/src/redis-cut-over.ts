// What forwarding adds to a lock cycle, and how long clients wait during a cut-over.
// Usage: npm run bench:cut-over -- [--locks N] [--turns N]
import { execFile } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import { drive, type LoadClient, type LoadResult } from './load.ts';
import { LOCKSTEP, startLockstep, startRedis } from './processes.ts';
import { loadReleaseScript, RespConnection, redisLockClient, respCommand } from './redis-client.ts';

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

async function ask(port: number, commands: readonly string[][]): Promise<string | undefined> {
  const connection = new RespConnection(port);
  const replies = await Promise.all(commands.map((words) => connection.ask(respCommand(words))));
  connection.close();
  return replies.at(-1);
}

/** One operation is an acquisition and its release. */
function cycleClient(port: number, id: number, sha: string): LoadClient {
  const client = redisLockClient(port, id, sha, {});
  return {
    next: (done) => client.next((error) => (error ? done(error) : client.next(done))),
    close: () => client.close(),
  };
}

async function cycles(ports: readonly number[], count: number, ms: number): Promise<LoadResult> {
  const sha = await loadReleaseScript(ports[0]!);
  const clients = Array.from({ length: count }, (_, id) =>
    cycleClient(ports[id % ports.length]!, id, sha),
  );
  const result = await drive(clients, 100, ms);
  if (result.errors > 0) throw new Error(`${result.errors} operations failed`);
  return result;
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
    await ask(OLD_PORT, [['CONFIG', 'SET', 'appendonly', 'no']]);
    await run('--forward');
    // The server has no configuration file.
    return await work(cluster.redis, () => run('--cut-over', '--accept-risks'));
  } finally {
    await Promise.all([cluster.stop(), old.stop()]);
  }
}

const median = (all: readonly number[]): number =>
  Number(all.toSorted((a, b) => a - b)[all.length >> 1]!.toFixed(3));

await whileForwarding(async (ports) => {
  await cycles(ports, 50, 2000);
  for (const clients of [1, 50]) {
    const results: Record<string, LoadResult[]> = { direct: [], forwarded: [] };
    for (let turn = 0; turn < turns; turn++) {
      results.direct!.push(await cycles([OLD_PORT], clients, 700));
      results.forwarded!.push(await cycles(ports, clients, 700));
    }
    for (const [way, all] of Object.entries(results)) {
      const rate = Math.round(median(all.map(({ perSecond }) => perSecond)));
      const ms = median(all.map(({ p50Ms }) => p50Ms));
      console.log(`${clients} clients, ${way}: ${ms} ms for a cycle, ${rate} cycles/s`);
    }
  }
});

for (const [shape, take] of Object.entries(SHAPES)) {
  const waits: number[] = [];
  for (let turn = 0; turn < turns; turn++) {
    const waitMs = await whileForwarding(async (ports, cutOver) => {
      await ask(OLD_PORT, Array.from({ length: locks }, (_, i) => take(`held:${i}`)).flat());
      const sha = await loadReleaseScript(ports[0]!);
      let [longestMs, isDone] = [0, false];
      const probing = ports.map(async (port, id) => {
        const client = redisLockClient(port, id, sha, {});
        // The last request follows the cut-over.
        for (let isLast = false; !isLast; await new Promise((next) => setTimeout(next, 5))) {
          isLast = isDone;
          const askedMs = performance.now();
          const error = await new Promise((done) => client.next(done));
          if (error !== undefined) throw error;
          longestMs = Math.max(longestMs, performance.now() - askedMs);
        }
        client.close();
      });
      await cutOver().finally(() => {
        isDone = true;
      });
      await Promise.all(probing);
      const keys = Number((await ask(ports[0]!, [['DBSIZE']]))?.slice(1));
      if (!(keys >= locks)) throw new Error(`only ${keys} keys arrived`);
      return longestMs;
    });
    waits.push(Math.round(waitMs));
  }
  console.log(`${locks} locks as ${shape}: the longest wait was ${waits.join(', ')} ms`);
}
