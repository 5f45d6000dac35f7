import { line } from '../headline/table.ts';
import type { Measurement } from './measure.ts';

const WORST_MS_MAX = 250;
const P99_BASE_MS = 50;
const SHARE_MIN = 0.4;

const FIGURES = ['Single ms', 'Worst ms', 'p99 ms', 'Elections', 'Lost', 'Shares %'];

export const HEADER = [
  line(['Noise', 'Target', ...FIGURES, 'Careless client', 'Misses']),
  line(['---', '---', ...FIGURES.map(() => '---:'), '---', '---']),
].join('\n');

const ms = (value: number): string => value.toFixed(value < 10 ? 1 : 0);

export function formatRow(noise: string, target: string, measurement: Measurement): string {
  const { singleMs, quiet, elections, careless, hasFinished, shares } = measurement;
  const slowest = quiet.reduce((a, b) => (b.worstMs > a.worstMs ? b : a));
  const p99Ms = Math.max(...quiet.map((one) => one.p99Ms));
  const lost = quiet.filter((one) => one.hasLostLock).length;
  const total = shares?.reduce((a, b) => a + b) ?? 0;
  const fractions = shares?.map((answered) => answered / Math.max(1, total));
  const misses = {
    worst: slowest.worstMs >= WORST_MS_MAX,
    p99: p99Ms >= P99_BASE_MS + 3 * singleMs,
    elections: elections > 0,
    lost: lost > 0,
    shares: fractions?.some((fraction) => fraction < SHARE_MIN),
    'quiet errors': quiet.some((one) => one.errors > 0),
    'careless errors': careless.errors > 0,
    unfinished: !hasFinished,
  };
  const cause = JSON.stringify(careless.firstError?.slice(0, 60).replaceAll('|', '/'));
  const errors = careless.errors === 0 ? 'no errors' : `${careless.errors} errors (${cause})`;
  const answered = `${careless.answered} answered within ${ms(careless.worstMs)} ms`;
  return line([
    noise,
    target,
    ms(singleMs),
    quiet.length > 1 ? `${ms(slowest.worstMs)} (${slowest.protocol})` : ms(slowest.worstMs),
    ms(p99Ms),
    `${elections}`,
    `${lost} of ${quiet.length}`,
    fractions ? `${fractions.map((one) => Math.round(100 * one)).join('/')} of ${total}` : '',
    `${answered}, ${errors}, ${hasFinished ? 'finished' : 'unfinished'}`,
    Object.entries(misses)
      .flatMap(([name, isMissed]) => (isMissed ? [name] : []))
      .join(', ') || 'none',
  ]);
}
