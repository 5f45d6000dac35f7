// Both sides of a row stay up and take short turns, so that a machine whose speed drifts affects
// both alike.
import { writeFileSync } from 'node:fs';
import { LOCKSTEP } from '../processes.ts';
import { drawChart } from './chart.ts';
import { measureFirstSeconds } from './first-seconds.ts';
import { type Generator, type Load, startGenerator, type Turn } from './generator.ts';
import { type OpenNetwork, openNetwork } from './networks.ts';
import { buildProgram } from './program.ts';
import { measureRestarts, type RestartOptions } from './restart.ts';
import type { Baseline, PickedRows, Row } from './rows.ts';
import { type Side, startBaseline, startLockstepSide } from './sides.ts';
import {
  COST_HEADER,
  type Cost,
  formatCost,
  formatResult,
  formatTurns,
  HEADER,
  type Result,
} from './table.ts';
import { addTenants } from './tenants.ts';

export interface HeadlineOptions extends RestartOptions, PickedRows {
  readonly turns: number;
  readonly turnMs: number;
  readonly warmUpMs: number;
  readonly valueBytes: number;
  /** How many tenants our cluster has. Its clients log in as one of them. */
  readonly tenants: number;
  readonly chart: string | undefined;
  readonly printsTurns: boolean;
  /** Both sides take their turns at once. They meet the same machine, but compete for it. */
  readonly isTogether: boolean;
  /** The first of the 400 ports that a run may use. */
  readonly port: number;
}

const WARM_UP_CLIENTS = 50;
/** A side that rests through the other's whole warm-up is slower in the first row. */
const WARM_UP_TURN_MS = 1000;
const ROW_WARM_UP_MS = 2000;

type Both<T> = readonly [ours: T, baseline: T];

const basesOf = ({ port }: HeadlineOptions): Both<number> => [port, port + 100];

function loadsOf(row: Row, { valueBytes, against }: HeadlineOptions): Both<Load> {
  const ours = { workload: row.workload, clients: row.clients, members: row.members, valueBytes };
  return [ours, against === undefined && row.recipe ? { ...ours, workload: row.recipe } : ours];
}

/** V8 and the JVM compile code after it has run often, which many clients achieve sooner. */
async function warmUp(sides: Both<Side>, rows: readonly Row[], options: HeadlineOptions) {
  if (options.warmUpMs === 0) return;
  const distinct = new Map(rows.map((row) => [row.workload, row]));
  for (const row of distinct.values()) {
    const isFloor = row.baseline === 'floor';
    const clients = Math.max(row.clients, WARM_UP_CLIENTS);
    const loads = loadsOf(isFloor ? row : { ...row, clients, members: 'spread' }, options);
    const generators = await Promise.all(sides.map((side, i) => startGenerator(side, loads[i]!)));
    const totalMs = options.warmUpMs / distinct.size / (isFloor ? 2 : 1);
    const turns = Math.ceil(totalMs / WARM_UP_TURN_MS);
    for (let turn = 0; turn < turns; turn++) {
      for (const generator of generators) await generator.turn(totalMs / turns);
    }
    await Promise.all(generators.map((generator) => generator.close()));
  }
}

/** Runs the generators of one side at once. They share its servers, and so the CPU figures. */
async function turnOf(generators: readonly Generator[], ms: number): Promise<Turn[]> {
  const turns = await Promise.all(generators.map((generator) => generator.turn(ms)));
  const shared = (figure: keyof Turn): number =>
    1 / turns.reduce((sum, turn) => sum + 1 / turn[figure], 0);
  const cpu = { cpuMicros: shared('cpuMicros'), threadMicros: shared('threadMicros') };
  return turns.map((turn) => ({ ...turn, ...cpu }));
}

async function measure(sides: Both<Side>, row: Row, options: HeadlineOptions): Promise<Result[]> {
  const loads = loadsOf(row, options);
  const beside = row.beside ? [{ ...row.beside, valueBytes: options.valueBytes }] : [];
  const start = (side: 0 | 1): Promise<Generator[]> =>
    Promise.all([loads[side], ...beside].map((load) => startGenerator(sides[side], load)));
  const [ours, baseline] = [await start(0), await start(1)];
  const runTurns = async (ms: number): Promise<Both<Turn[]>> =>
    options.isTogether
      ? Promise.all([turnOf(ours, ms), turnOf(baseline, ms)])
      : [await turnOf(ours, ms), await turnOf(baseline, ms)];
  if (options.warmUpMs > 0) await runTurns(Math.min(ROW_WARM_UP_MS, options.warmUpMs));
  const pairs: Both<Turn[]>[] = [];
  // Alternate strictly, so that each side inherits the other's background work equally often.
  while (pairs.length < options.turns) pairs.push(await runTurns(options.turnMs));
  await Promise.all([...ours, ...baseline].map((generator) => generator.close()));
  return [row, ...beside].map(({ title }, index) => ({
    title,
    pairs: pairs.map((pair) => [pair[0][index]!, pair[1][index]!]),
  }));
}

async function startSides(
  baseline: Baseline,
  network: OpenNetwork,
  options: HeadlineOptions,
): Promise<Both<Side>> {
  const { against, againstFlags, nodeArgs, flags, tenants } = options;
  const bases = basesOf(options);
  const opensConsul = baseline === 'consul';
  const other =
    against === undefined
      ? baseline !== 'same-cluster' && (await startBaseline(baseline, bases[1], network))
      : await startLockstepSide(bases[1], [], againstFlags, against, opensConsul, network);
  const ours = await startLockstepSide(bases[0], nodeArgs, flags, LOCKSTEP, opensConsul, network);
  const login = tenants > 0 && { secret: await addTenants(ours.admin[0]!, tenants) };
  const trust = network.tls && { ca: network.tls.ca };
  return [
    { ...ours, ...trust, ...login },
    other ? { ...other, ...trust } : { ...ours, ...login, stop: async () => undefined },
  ];
}

/** Rows with the same baseline and network share their clusters. */
function groupsOf(rows: readonly Row[]): Row[][] {
  const keyOf = ({ baseline, network = 'loopback' }: Row): string => `${baseline} ${network}`;
  return [...new Set(rows.map(keyOf))].map((key) => rows.filter((row) => keyOf(row) === key));
}

async function benchRates(options: HeadlineOptions): Promise<Result[]> {
  if (options.rows.length === 0) return [];
  console.log(
    `${options.valueBytes}-byte values, medians of ${options.turns} ` +
      `turns of ${options.turnMs / 1000} s, as Lockstep / ${options.against ?? 'baseline'}`,
  );
  console.log(`\n${HEADER}`);
  const results: Result[] = [];
  const notes: string[] = [];
  for (const rows of groupsOf(options.rows)) {
    const { baseline, network: name = 'loopback' } = rows[0]!;
    const network = await openNetwork(name, basesOf(options));
    if (network.note !== undefined) notes.push(`With ${baseline}, ${network.note}`);
    const sides = await startSides(baseline, network, options);
    try {
      await warmUp(sides, rows, options);
      for (const row of rows) {
        for (const result of await measure(sides, row, options)) {
          console.log(formatResult(result));
          if (options.printsTurns) console.log(formatTurns(result));
          results.push(result);
        }
      }
    } finally {
      await Promise.all(sides.map((side) => side.stop()));
      await network.close();
    }
  }
  if (notes.length > 0) console.log(`\n${notes.join('\n')}`);
  return results;
}

async function benchFirstSeconds(options: HeadlineOptions): Promise<Result[]> {
  if (options.firstSecondsRows.length === 0) return [];
  console.log(`\nMedians of ${options.restarts} new clusters, as new / warm\n\n${HEADER}`);
  const results: Result[] = [];
  for (const row of options.firstSecondsRows) {
    const result = await measureFirstSeconds(row, options);
    console.log(formatResult(result));
    results.push(result);
  }
  return results;
}

async function benchRestarts(options: HeadlineOptions): Promise<Cost[]> {
  const { restartRows, restarts, against = 'baseline' } = options;
  if (restartRows.length === 0) return [];
  console.log(
    `\n100-byte values, medians of ${restarts} restarts, as Lockstep / ${against}; ` +
      `less is better\n\n${COST_HEADER}`,
  );
  const costs: Cost[] = [];
  for (const row of restartRows) {
    for (const cost of await measureRestarts(row, basesOf(options), options)) {
      console.log(formatCost(cost));
      costs.push(cost);
    }
  }
  return costs;
}

export async function benchHeadline(options: HeadlineOptions): Promise<void> {
  const picked = [...options.rows, ...options.firstSecondsRows, ...options.restartRows];
  if (picked.some(({ id }) => !id.startsWith('client-'))) buildProgram();
  const results = await benchRates(options);
  const starts = await benchFirstSeconds(options);
  const costs = await benchRestarts(options);
  if (options.chart !== undefined) writeFileSync(options.chart, drawChart(results, starts, costs));
}
