import type { Turn } from './generator.ts';

/** Lockstep's turn and the baseline's turn next to it. */
export type Pair = readonly [ours: Turn, baseline: Turn];

export interface Result {
  readonly title: string;
  readonly pairs: readonly Pair[];
}

/** A figure of which less is better, for Lockstep and the baseline in each turn. */
export interface Cost {
  readonly title: string;
  readonly unit: 's' | 'MiB';
  readonly pairs: readonly (readonly [ours: number, baseline: number])[];
}

interface Ratio {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

function summarize(ratios: readonly number[]): Ratio {
  return { median: median(ratios), min: Math.min(...ratios), max: Math.max(...ratios) };
}

/** Lockstep's rate divided by the baseline's, pair by pair. */
function ratioOf({ pairs }: Result): Ratio {
  return summarize(pairs.map(([ours, baseline]) => ours.perSecond / baseline.perSecond));
}

function costRatioOf({ pairs }: Cost): Ratio {
  return summarize(pairs.map(([ours, baseline]) => ours / baseline));
}

export const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

function header(first: string, figures: readonly string[]): string {
  const columns = ['Ratio', 'Range', ...figures];
  return `${line([first, ...columns])}\n${line(['---', ...columns.map(() => '---:')])}`;
}

export const HEADER: string = header('Workload', [
  'Per second',
  'p50 ms',
  'p99 ms',
  'CPU µs',
  'CPU ratio',
  'Thread µs',
  'Ceiling',
]);
export const COST_HEADER: string = header('One member', ['Median']);

export function format(value: number, digits: number): string {
  if (Number.isNaN(value)) return '-';
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return value.toLocaleString('en-US', options);
}

function ratioCells({ median, min, max }: Ratio): string[] {
  return [`${format(median, 2)} ×`, `${format(min, 2)} to ${format(max, 2)}`];
}

export function formatCost(cost: Cost): string {
  const medians = ([0, 1] as const).map((side) =>
    format(median(cost.pairs.map((pair) => pair[side])), cost.unit === 's' ? 1 : 0),
  );
  return line([
    cost.title,
    ...ratioCells(costRatioOf(cost)),
    `${medians.join(' / ')} ${cost.unit}`,
  ]);
}

export function formatResult(result: Result): string {
  const both = (figure: keyof Turn, digits: number): string =>
    ([0, 1] as const)
      .map((side) => format(median(result.pairs.map((pair) => pair[side][figure])), digits))
      .join(' / ');
  const cpuRatios = result.pairs.map(([ours, baseline]) => ours.cpuMicros / baseline.cpuMicros);
  const threadMicros = median(result.pairs.map(([ours]) => ours.threadMicros));
  return line([
    result.title,
    ...ratioCells(ratioOf(result)),
    ...[both('perSecond', 0), both('p50Ms', 1), both('p99Ms', 1), both('cpuMicros', 0)],
    `${format(median(cpuRatios), 2)} ×`,
    ...[format(threadMicros, 0), format(1e6 / threadMicros, 0)],
  ]);
}

/** The rates in the order of the turns. */
export function formatTurns({ pairs }: Result): string {
  const rates = pairs.map((pair) => pair.map((turn) => Math.round(turn.perSecond)).join('/'));
  return `  turns: ${rates.join('  ')}`;
}
