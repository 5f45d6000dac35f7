import type { Turn } from './generator.ts';

/** Lockstep's turn and the baseline's turn next to it. */
export type Pair = readonly [ours: Turn, baseline: Turn];

export interface Result {
  readonly title: string;
  readonly pairs: readonly Pair[];
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** Lockstep's rate divided by the baseline's, pair by pair. */
export function ratioOf({ pairs }: Result): { median: number; min: number; max: number } {
  const ratios = pairs.map(([ours, baseline]) => ours.perSecond / baseline.perSecond);
  return { median: median(ratios), min: Math.min(...ratios), max: Math.max(...ratios) };
}

export const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const COLUMNS = ['Ratio', 'Range', 'Per second', 'p50 ms', 'p99 ms', 'CPU µs'];

export const HEADER = [
  line(['Workload', ...COLUMNS]),
  line(['---', ...COLUMNS.map(() => '---:')]),
].join('\n');

function format(value: number, digits: number): string {
  if (Number.isNaN(value)) return '-';
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return value.toLocaleString('en-US', options);
}

export function formatResult(result: Result): string {
  const both = (figure: keyof Turn, digits: number): string =>
    ([0, 1] as const)
      .map((side) => format(median(result.pairs.map((pair) => pair[side][figure])), digits))
      .join(' / ');
  const ratio = ratioOf(result);
  return line([
    result.title,
    `${format(ratio.median, 2)} ×`,
    `${format(ratio.min, 2)} to ${format(ratio.max, 2)}`,
    ...[both('perSecond', 0), both('p50Ms', 1), both('p99Ms', 1), both('cpuMicros', 0)],
  ]);
}

/** The rates in the order of the turns. */
export function formatTurns({ pairs }: Result): string {
  const rates = pairs.map((pair) => pair.map((turn) => Math.round(turn.perSecond)).join('/'));
  return `  turns: ${rates.join('  ')}`;
}
