// Runs one plan at its full size. README.md describes the options.
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Plan } from './plan.ts';
import { PLANS } from './plans.ts';
import { missingFor, Supervisor } from './supervisor.ts';
import { WAYS } from './ways.ts';

const USAGE = `usage: node test/chaos/main.ts --list
       node test/chaos/main.ts PLAN [--seed N] [--out DIR] [--size N] [--as-test] [--clusters N]
         [--server NAME] [--libraries A,B] [--recipes A,B] [--faults A,B] [--ways A,B]`;

function refuse(message: string): never {
  console.error(`${message}\n${USAGE}`);
  process.exit(2);
}

function readArguments() {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const sizes = { size: text, clusters: text, 'as-test': flag };
  const filters = { libraries: text, recipes: text, faults: text, ways: text };
  const options = { list: flag, seed: text, out: text, server: text, ...sizes, ...filters };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    refuse((error as Error).message);
  }
}

const { values, positionals } = readArguments();

function numberOf(option: 'seed' | 'size' | 'clusters', preset: number): number {
  const word = values[option];
  if (word === undefined) return preset;
  if (/^[1-9]\d{0,9}$/.test(word)) return Number(word);
  refuse(`--${option} must be a positive integer.`);
}

/** The items that the option names, or all if it is not given. */
function chosen<T>(
  option: 'libraries' | 'recipes' | 'faults' | 'ways',
  items: readonly T[],
  nameOf: (item: T) => string,
): readonly T[] {
  const [names, known] = [values[option]?.split(','), new Set(items.map(nameOf))];
  if (names?.some((name) => !known.has(name))) refuse(`Here --${option} takes: ${[...known]}`);
  return items.filter((item) => names?.includes(nameOf(item)) ?? true);
}

if (values.list) {
  console.log(Object.keys(PLANS).join('\n'));
  process.exit();
}

const [name = ''] = positionals;
if (positionals.length !== 1 || !Object.hasOwn(PLANS, name)) {
  refuse(`Name one plan of: ${Object.keys(PLANS).join(', ')}`);
}
const whole: Plan = { ...PLANS[name]!, ...(values['as-test'] && PLANS[name]!.asTest) };
const ofLibraries = chosen('libraries', whole.workers ?? [], ({ library }) => library);
const plan: Plan = {
  ...whole,
  server: values.server ?? whole.server ?? 'lockstep',
  size: numberOf('size', whole.size),
  clusters: numberOf('clusters', whole.clusters ?? 1),
  workers: chosen('recipes', ofLibraries, ({ recipe }) => recipe),
  faults: chosen('faults', whole.faults, ([fault]) => fault),
  ways: chosen('ways', whole.ways ?? WAYS, String),
};
// A plan that has to find something is known to do so with the first seed.
const seed = numberOf('seed', plan.finds ? 1 : randomInt(1, 2 ** 31));
const directory = values.out ?? join(import.meta.dirname, `../../.results/chaos/${name}-${seed}`);

const missing = missingFor(plan);
if (missing !== undefined) {
  console.log(`${name} is skipped: ${missing}`);
  process.exit();
}
const failures = await Supervisor.run(name, plan, seed, directory);
for (const failure of failures) console.log(`FAILED ${failure}`);
console.log(`${name} ${failures.length > 0 ? 'failed' : 'passed'} with seed ${seed}: ${directory}`);
process.exit(failures.length > 0 ? 1 : 0);
