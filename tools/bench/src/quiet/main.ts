// What a cluster costs when it is idle, and when it takes a few locks.
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { buildProgram } from '../headline/program.ts';
import { format, line, median } from '../headline/table.ts';
import { countOf, existingPath, text } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { BASELINES, type Side, startLockstep } from '../sides.ts';
import { LOCKS_PER_SECOND, type PacedClients, startPacedClients } from './paced-clients.ts';
import { residentMib, type Usage, usageDuring } from './usage.ts';

const USAGE = `npm run bench -- quiet [options]    (Linux only)
  --settle N      seconds between the start and the idle measurement (default 45)
  --idle N        seconds of the idle measurement (default 30)
  --turns N       turns of each side with locks (default 4)
  --seconds N     of each turn (default 10)
  --later N       seconds of the same load before the turns are repeated (default 180)
  --against FILE  also measure another build's apps/lockstep/dist/main.js`;

interface Locking {
  readonly turns: Usage[];
  readonly latencies: number[];
}

interface Figures {
  readonly idle: Usage;
  readonly mib: number;
  readonly first: Locking;
  readonly later: Locking;
}

type Row = [title: string, digits: number, read: (figures: Figures) => number];

const percentile = ({ latencies }: Locking, share: number): number =>
  latencies.toSorted((a, b) => a - b)[Math.floor(latencies.length * share)]!;

const cpuPercent = ({ turns }: Locking): number => median(turns.map((turn) => turn.cpuPercent));

const lockRows = (title: string, phase: 'first' | 'later'): Row[] => [
  [`${title}: processor, % of a core`, 1, (figures) => cpuPercent(figures[phase])],
  [`${title}: median, ms`, 1, (figures) => percentile(figures[phase], 0.5)],
  [`${title}: p99, ms`, 1, (figures) => percentile(figures[phase], 0.99)],
];

const ROWS: readonly Row[] = [
  ['Idle: processor, % of a core', 1, ({ idle }) => idle.cpuPercent],
  ['Idle: wake-ups a second', 0, ({ idle }) => idle.wakeUpsPerSecond],
  ['Idle: KiB written a second', 0, ({ idle }) => idle.kibPerSecond],
  ["Idle: one member's memory, MiB", 0, ({ mib }) => mib],
  ...lockRows(`${LOCKS_PER_SECOND} locks a second`, 'first'),
  ...lockRows('The same, later', 'later'),
];

function readOptions() {
  const { values } = parseArgs({
    options: {
      ...{ settle: text('45'), idle: text('30'), turns: text('4'), seconds: text('10') },
      ...{ later: text('180'), against: text(''), help: { type: 'boolean' } },
    },
  });
  if (values.help) return undefined;
  if (process.platform !== 'linux') throw new Error('quiet reads /proc, so it needs Linux');
  return {
    settleMs: 1000 * countOf('settle', values.settle, 0, 3600),
    idleMs: 1000 * countOf('idle', values.idle, 1, 3600),
    turns: countOf('turns', values.turns, 1, 1000),
    turnMs: 1000 * countOf('seconds', values.seconds, 1, 3600),
    laterMs: 1000 * countOf('later', values.later, 0, 3600),
    against: values.against === '' ? undefined : existingPath('against', values.against),
  };
}

type Options = NonNullable<ReturnType<typeof readOptions>>;

async function takeTurns(
  sides: readonly Side[],
  clients: readonly PacedClients[],
  options: Options,
): Promise<Locking[]> {
  const all = sides.map((): Locking => ({ turns: [], latencies: [] }));
  for (let turn = 1; turn <= options.turns; turn++) {
    for (const [i, side] of sides.entries()) {
      const { turns, latencies } = all[i]!;
      const work = async () => latencies.push(...(await clients[i]!.turn(turn, options.turnMs)));
      turns.push(await usageDuring(side, work));
    }
  }
  return all;
}

/** The sides are idle together, and then take turns with the locks: at first, and again later. */
async function measure(sides: readonly Side[], options: Options): Promise<Figures[]> {
  await setTimeout(options.settleMs);
  const rests = await Promise.all(
    sides.map(async (side) => {
      const idle = await usageDuring(side, () => setTimeout(options.idleMs));
      return { idle, mib: residentMib(side) };
    }),
  );
  const clients = await Promise.all(sides.map(startPacedClients));
  const first = await takeTurns(sides, clients, options);
  await Promise.all(clients.map((each, i) => each.turn(options.turns + 1 + i, options.laterMs)));
  const later = await takeTurns(sides, clients, options);
  for (const each of clients) each.close();
  return rests.map((rest, i) => ({ ...rest, first: first[i]!, later: later[i]! }));
}

function printTable(all: readonly Figures[]): void {
  const columns = ['Ratio', 'Lockstep', 'etcd', 'Other build'].slice(0, 1 + all.length);
  console.log(`\n${line(['Measure', ...columns])}\n${line(['---', ...columns.map(() => '---:')])}`);
  for (const [title, digits, read] of ROWS) {
    const [ours = 0, etcd = 0, ...other] = all.map(read);
    const ratio = Number(etcd.toFixed(digits)) === 0 ? '-' : `${format(ours / etcd, 2)} ×`;
    console.log(line([title, ratio, ...[ours, etcd, ...other].map((one) => format(one, digits))]));
  }
}

async function bench(options: Options): Promise<void> {
  const { against } = options;
  printRuntime();
  buildProgram();
  const sides: Side[] = [];
  try {
    sides.push(await startLockstep(), await BASELINES.etcd());
    if (against !== undefined) sides.push(await startLockstep({ main: against }));
    printTable(await measure(sides, options));
  } finally {
    await Promise.all(sides.map((side) => side.stop()));
  }
}

const options = readOptions();
if (options === undefined) console.log(USAGE);
else await bench(options);
