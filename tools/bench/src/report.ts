import type { LoadResult } from './load.ts';

export function printHeader(): void {
  const ours = ['ours/s', 'p50 ms', 'p99 ms', 'CPU µs'];
  const head = ['workload', 'clients', ...ours, 'rival/s', 'p50 ms', 'CPU µs', 'ratio'];
  console.log(row(head));
  console.log(row(head.map(() => '---')));
}

export function printLine(name: string, ours: LoadResult, baseline: LoadResult | undefined): void {
  const left = [name, String(ours.clients), rate(ours), ms(ours.p50Ms), ms(ours.p99Ms)];
  left.push(cpu(ours));
  const right =
    baseline === undefined
      ? ['-', '-', '-', '-']
      : [
          rate(baseline),
          ms(baseline.p50Ms),
          cpu(baseline),
          `${(ours.perSecond / baseline.perSecond).toFixed(2)} ×`,
        ];
  console.log(row([...left, ...right]));
}

const rate = (result: LoadResult): string =>
  `${Math.round(result.perSecond)}${result.errors > 0 ? ` (${result.errors} errors)` : ''}`;
const cpu = ({ cpuMicros }: LoadResult): string =>
  Number.isNaN(cpuMicros) ? '-' : cpuMicros.toFixed(0);
const ms = (value: number): string => value.toFixed(2);
const row = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
