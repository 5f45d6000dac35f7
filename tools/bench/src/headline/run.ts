// Both sides of a row stay up and take short turns, so that a machine whose speed drifts affects
// both alike.
import { writeFileSync } from 'node:fs';
import { LOCKSTEP } from '../processes.ts';
import { drawChart } from './chart.ts';
import { buildGenerator, type Generator, type Load, startGenerator } from './generator.ts';
import type { Row } from './rows.ts';
import { type Side, startBaseline, startLockstepSide } from './sides.ts';
import { formatResult, formatTurns, HEADER, type Pair, type Result } from './table.ts';
import { addTenants } from './tenants.ts';

export interface HeadlineOptions {
  readonly rows: readonly Row[];
  readonly turns: number;
  readonly turnMs: number;
  readonly warmUpMs: number;
  readonly valueBytes: number;
  readonly nodeArgs: string[];
  readonly flags: readonly string[];
  /** Another build's main.js, which replaces every baseline. */
  readonly against: string | undefined;
  /** How many tenants our cluster has. Its clients log in as one of them. */
  readonly tenants?: number;
  readonly chart: string | undefined;
  readonly printsTurns: boolean;
}

const OUR_PORTS = 25_000;
const BASELINE_PORTS = 25_100;
const WARM_UP_CLIENTS = 50;
const ROW_WARM_UP_MS = 2000;

type Both<T> = readonly [ours: T, baseline: T];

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
    for (const side of [0, 1] as const) {
      const generator = await startGenerator(sides[side], loads[side]);
      await generator.turn(options.warmUpMs / distinct.size / (isFloor ? 2 : 1));
      await generator.close();
    }
  }
}

async function measure(sides: Both<Side>, row: Row, options: HeadlineOptions): Promise<Result> {
  const loads = loadsOf(row, options);
  const ours = await startGenerator(sides[0], loads[0]);
  const baseline = await startGenerator(sides[1], loads[1]);
  const inOrder = async (first: Generator, second: Generator, ms: number) =>
    [await first.turn(ms), await second.turn(ms)] as const;
  if (options.warmUpMs > 0) {
    await inOrder(ours, baseline, Math.min(ROW_WARM_UP_MS, options.warmUpMs));
  }
  const pairs: Pair[] = [];
  // Alternate strictly, so that each side inherits the other's background work equally often.
  while (pairs.length < options.turns) pairs.push(await inOrder(ours, baseline, options.turnMs));
  await Promise.all([ours.close(), baseline.close()]);
  return { title: row.title, pairs };
}

export async function benchHeadline(options: HeadlineOptions): Promise<void> {
  const { against, nodeArgs, flags } = options;
  buildGenerator();
  console.log(
    `node ${process.version}, ${options.valueBytes}-byte values, medians of ${options.turns} ` +
      `turns of ${options.turnMs / 1000} s, as Lockstep / ${against ?? 'baseline'}\n\n${HEADER}`,
  );
  const results: Result[] = [];
  for (const baseline of new Set(options.rows.map((row) => row.baseline))) {
    const rows = options.rows.filter((row) => row.baseline === baseline);
    const other =
      against === undefined
        ? await startBaseline(baseline, BASELINE_PORTS)
        : await startLockstepSide(BASELINE_PORTS, [], [], against);
    const ours = await startLockstepSide(
      OUR_PORTS,
      nodeArgs,
      flags,
      LOCKSTEP,
      baseline === 'consul',
    );
    try {
      const { tenants = 0 } = options;
      const login = tenants > 0 && { secret: await addTenants(ours.admin[0]!, tenants) };
      const sides = [{ ...ours, ...login }, other] as const;
      await warmUp(sides, rows, options);
      for (const row of rows) {
        const result = await measure(sides, row, options);
        console.log(formatResult(result));
        if (options.printsTurns) console.log(formatTurns(result));
        results.push(result);
      }
    } finally {
      await Promise.all([ours.stop(), other.stop()]);
    }
  }
  if (options.chart !== undefined) writeFileSync(options.chart, drawChart(results));
}
