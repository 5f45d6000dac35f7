import { printRuntime } from '../src/runtime.ts';

/** What a transaction may take. */
const STALL_MS = 40;
/** What is too slow is tried again after all others: a machine is busy for seconds at a time. */
const ROUNDS = 6;

export type Case = readonly [name: string, applyUs: () => number];

/**
 * Prints the cases that take longer than they may in each of several runs, and then a summary.
 * The first argument of the process is a regular expression that chooses cases by name, the second
 * another number of milliseconds from which to print.
 */
export function reportStalls(cases: readonly Case[]): void {
  printRuntime();
  const [, , chosen = '', fromMs = STALL_MS] = process.argv;
  const times = cases
    .filter(([name]) => new RegExp(chosen).test(name))
    .map(([name, applyUs]) => ({ name, applyUs, ms: Number.POSITIVE_INFINITY }));
  const slow = () => times.filter(({ ms }) => ms > Number(fromMs));
  for (let round = 0; round < ROUNDS; round++) {
    for (const each of slow()) each.ms = Math.min(each.ms, Math.round(each.applyUs() / 1000));
  }
  for (const { name, ms } of slow()) console.log(`${`${ms}`.padStart(6)} ms  ${name}`);
  const sorted = times.map(({ ms }) => ms).sort((a, b) => a - b);
  const [middle, worst] = [sorted[sorted.length >> 1], sorted.at(-1)];
  console.log(`${sorted.length} cases: ${middle} ms in the middle, ${worst} at worst`);
}
