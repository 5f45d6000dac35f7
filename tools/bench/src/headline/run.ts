// Both sides of a row stay up and take short turns, so that a machine whose speed drifts affects
// both alike.

import { BASELINES, type Side, startLockstep } from '../sides.ts';
import { TRACE_FLAG, watchDeoptimizations } from './deoptimizations.ts';
import { measureFirstSeconds } from './first-seconds.ts';
import { type Generator, startGenerator } from './generator.ts';
import { buildProgram } from './program.ts';
import { measureRestarts, type RestartOptions } from './restart.ts';
import type { Baseline, Clients, PickedRows, Row } from './rows.ts';
import { COST_HEADER, formatCost, formatResult, formatTurns, HEADER, type Pair } from './table.ts';

export interface HeadlineOptions extends RestartOptions, PickedRows {
  readonly turns: number;
  readonly turnMs: number;
  readonly warmUpMs: number;
  readonly printsTurns: boolean;
  /** Both sides take their turns at once. They meet the same machine, but compete for it. */
  readonly isTogether: boolean;
}

const WARM_UP_CLIENTS = 50;
/** A side that rests through the other's whole warm-up is slower in the first row. */
const WARM_UP_TURN_MS = 1000;
const ROW_WARM_UP_MS = 2000;

type Both<T> = readonly [ours: T, baseline: T];

const loadsOf = (row: Row, { against }: HeadlineOptions): Both<Clients> => [
  row,
  against === undefined && row.recipe ? { ...row, workload: row.recipe } : row,
];

/** V8 and the JVM compile code after it has run often, which many clients achieve sooner. */
async function warmUp(sides: Both<Side>, rows: readonly Row[], options: HeadlineOptions) {
  if (options.warmUpMs === 0) return;
  const distinct = new Map(rows.map((row) => [row.workload, row]));
  for (const row of distinct.values()) {
    const clients = Math.max(row.clients, WARM_UP_CLIENTS);
    const loads = loadsOf({ ...row, clients, members: 'spread' }, options);
    const generators = await Promise.all(sides.map((side, i) => startGenerator(side, loads[i]!)));
    const totalMs = options.warmUpMs / distinct.size;
    const turns = Math.ceil(totalMs / WARM_UP_TURN_MS);
    for (let turn = 0; turn < turns; turn++) {
      for (const generator of generators) await generator.turn(totalMs / turns);
    }
    await Promise.all(generators.map((generator) => generator.close()));
  }
}

async function measure(sides: Both<Side>, row: Row, options: HeadlineOptions): Promise<void> {
  const loads = loadsOf(row, options);
  const start = (side: 0 | 1): Promise<Generator> => startGenerator(sides[side], loads[side]);
  const [ours, baseline] = [await start(0), await start(1)];
  const runTurns = async (ms: number): Promise<Pair> =>
    options.isTogether
      ? Promise.all([ours.turn(ms), baseline.turn(ms)])
      : [await ours.turn(ms), await baseline.turn(ms)];
  if (options.warmUpMs > 0) await runTurns(Math.min(ROW_WARM_UP_MS, options.warmUpMs));
  const pairs: Pair[] = [];
  const findLoops = watchDeoptimizations(sides[0]);
  // Alternate strictly, so that each side inherits the other's background work equally often.
  while (pairs.length < options.turns) pairs.push(await runTurns(options.turnMs));
  const loops = findLoops();
  await Promise.all([ours.close(), baseline.close()]);
  const result = { title: row.title, pairs };
  console.log(formatResult(result));
  if (options.printsTurns) console.log(formatTurns(result));
  for (const loop of loops) console.log(loop);
}

async function startSides(baseline: Baseline, options: HeadlineOptions): Promise<Both<Side>> {
  const { against, againstFlags, nodeArgs, flags } = options;
  const other =
    against === undefined
      ? baseline !== 'same-cluster' && (await BASELINES[baseline]())
      : await startLockstep({ main: against, flags: againstFlags, nodeArgs: [TRACE_FLAG] });
  const ours = await startLockstep({ nodeArgs: [TRACE_FLAG, ...nodeArgs], flags });
  return [ours, other || { ...ours, stop: async () => undefined }];
}

/** Rows with the same baseline share their clusters. */
async function benchRates(options: HeadlineOptions): Promise<void> {
  const { turns, turnMs, against = 'baseline' } = options;
  console.log(
    `Medians of ${turns} turns of ${turnMs / 1000} s, as Lockstep / ${against}\n\n${HEADER}`,
  );
  for (const [baseline, rows] of Map.groupBy(options.rows, (row) => row.baseline)) {
    const sides = await startSides(baseline, options);
    try {
      await warmUp(sides, rows, options);
      for (const row of rows) await measure(sides, row, options);
    } finally {
      await Promise.all(sides.map((side) => side.stop()));
    }
  }
}

export async function benchHeadline(options: HeadlineOptions): Promise<void> {
  const { rows, firstSecondsRows, restartRows, restarts, against = 'baseline' } = options;
  const picked = [...rows, ...firstSecondsRows, ...restartRows];
  if (picked.some(({ id }) => !id.startsWith('client-'))) buildProgram();
  if (rows.length > 0) await benchRates(options);
  if (firstSecondsRows.length > 0) {
    console.log(`\nMedians of ${restarts} new clusters, as new / warm\n\n${HEADER}`);
  }
  for (const row of firstSecondsRows)
    console.log(formatResult(await measureFirstSeconds(row, options)));
  if (restartRows.length === 0) return;
  console.log(
    `\n100-byte values, medians of ${restarts} restarts, as Lockstep / ${against}; ` +
      `less is better\n\n${COST_HEADER}`,
  );
  for (const row of restartRows) {
    for (const cost of await measureRestarts(row, options)) console.log(formatCost(cost));
  }
}
