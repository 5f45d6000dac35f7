// Large Redis requests beside one Redis that syncs every write. Each row has new servers.
import { parseArgs } from 'node:util';
import { MAIN } from '../../../../test/support/cluster.ts';
import { residentMebibytes } from '../../../../test/support/process-figures.ts';
import { RawClient } from '../../../../test/support/redis.ts';
import { encodeBatch, expectBatch } from '../../../../test/support/redis-batch.ts';
import { pass } from '../../../../test/support/until.ts';
import { line } from '../headline/table.ts';
import { countOf, existingPath, text, wordsOf } from '../options.ts';
import { askRedis, expectReply, RELEASE } from '../requests.ts';
import { printRuntime } from '../runtime.ts';
import { BASELINES, mainThreadsMs, pidsOf, type Side, startLockstep } from '../sides.ts';
import { type BulkRow, ROWS } from './rows.ts';

const LOCK_PAUSE_MS = 5;
/** Lets the checkpoint catch up with the data that a turn needs. */
const SETTLE_MS = 500;
const COLUMNS = ['Lockstep', 'Redis', 'Ratio', 'Lock wait', "Redis's lock wait", 'CPU', 'Memory'];
const USAGE = `npm run bench -- bulk [options]
  --rows A,B        default ${Object.keys(ROWS)}
  --items A,B       the sizes of each row (default 10000,100000)
  --turns N         timed turns of each side, after one that warms it up (default 3)
  --main FILE       another build's apps/lockstep/dist/main.js
  --node-args=ARGS  for the members, such as --cpu-prof
  --flags=FLAGS     for the members, such as --request-timeout
`;

interface Turn {
  readonly ms: number;
  readonly lockWaitMs: number;
  /** Of the busiest member's main thread. */
  readonly cpuMs: number;
  readonly residentMiB: number;
}

const median = (turns: readonly Turn[], figure: keyof Turn): number =>
  turns.map((turn) => turn[figure]).sort((a, b) => a - b)[turns.length >> 1]!;
const residentOf = (side: Side): number => Math.max(...pidsOf(side).map(residentMebibytes));

/** Takes and releases a lock until `isOver`. Returns the longest wait for one request. */
async function longestLockWait(port: number, isOver: () => boolean): Promise<number> {
  const client = await RawClient.open(port);
  let longestMs = 0;
  async function timed(words: string[], reply: string): Promise<void> {
    const startMs = performance.now();
    await expectReply(askRedis(client, words), reply);
    longestMs = Math.max(longestMs, performance.now() - startMs);
  }
  do {
    await timed(['SET', 'lock', 'me', 'NX', 'PX', '10000'], '+OK');
    await timed(['EVAL', RELEASE, '1', 'lock', 'me'], ':1');
    await pass(LOCK_PAUSE_MS);
  } while (!isOver());
  client.close();
  return longestMs;
}

async function takeTurn(side: Side, row: BulkRow, isFirst: boolean): Promise<Turn> {
  const [leader = 0, follower = leader] = await side.ports('redis');
  const batch = encodeBatch(row.timed);
  if (isFirst || !row.onlyReads) await expectBatch(leader, encodeBatch(row.before));
  if (side.cluster) await pass(SETTLE_MS);
  const cpuBefore = mainThreadsMs(side);
  const startMs = performance.now();
  let ms = 0;
  const [lockWaitMs] = await Promise.all([
    longestLockWait(leader, () => ms > 0),
    expectBatch(row.isAtFollower ? follower : leader, batch, row.wanted).finally(() => {
      ms = performance.now() - startMs;
    }),
  ]);
  const cpu = mainThreadsMs(side).map((after, i) => after - cpuBefore[i]!);
  return { ms, lockWaitMs, cpuMs: Math.max(0, ...cpu), residentMiB: residentOf(side) };
}

async function measure(own: Side, redis: Side, row: BulkRow, turns: number): Promise<string[]> {
  const idleMiB = residentOf(own);
  const grownMiB = (await takeTurn(own, row, true)).residentMiB - idleMiB;
  await takeTurn(redis, row, true);
  const [ours, theirs]: [Turn[], Turn[]] = [[], []];
  while (ours.length < turns) {
    ours.push(await takeTurn(own, row, false));
    theirs.push(await takeTurn(redis, row, false));
  }
  const ms = (all: Turn[], figure: keyof Turn): string => `${median(all, figure).toFixed(0)} ms`;
  const ratio = `${(median(ours, 'ms') / median(theirs, 'ms')).toFixed(1)} ×`;
  const waits = [ms(ours, 'lockWaitMs'), ms(theirs, 'lockWaitMs')];
  const costs = [ms(ours, 'cpuMs'), `${grownMiB.toFixed(0)} MiB`];
  return [ms(ours, 'ms'), ms(theirs, 'ms'), ratio, ...waits, ...costs];
}

async function bench(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rows: text(Object.keys(ROWS).join()),
      items: text('10000,100000'),
      turns: text('3'),
      main: text(MAIN),
      'node-args': text(''),
      flags: text(''),
      help: { type: 'boolean' },
    },
  });
  if (values.help) return void process.stdout.write(USAGE);
  const ids = values.rows.split(',');
  const unknown = ids.find((id) => !Object.hasOwn(ROWS, id));
  if (unknown !== undefined) throw new Error(`--rows: no row is named '${unknown}'\n${USAGE}`);
  const sizes = values.items.split(',').map((word) => countOf('items', word, 1, 1_000_000));
  const turns = countOf('turns', values.turns, 1, 100);
  const main = existingPath('main', values.main);
  printRuntime();
  console.log(`\n${line(['Request', ...COLUMNS])}\n${line(['---', ...COLUMNS.map(() => '---:')])}`);
  for (const [id, items] of ids.flatMap((id) => sizes.map((size) => [id, size] as const))) {
    const row = ROWS[id]!(items);
    const [nodeArgs, flags] = [wordsOf(values['node-args']), wordsOf(values.flags)];
    const own = await startLockstep({ main, nodeArgs, flags });
    const redis = await BASELINES.redis();
    const cells = await measure(own, redis, row, turns).catch(({ message }: Error) => {
      process.exitCode = 1;
      return [`failed: ${message}`];
    });
    console.log(line([row.title, ...cells]));
    await Promise.all([own.stop(), redis.stop()]);
  }
}

await bench();
