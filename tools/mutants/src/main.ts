import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from './bundle.ts';
import { MUTANTS } from './catalogue.ts';
import { Hunter } from './hunter.ts';
import type { Mutant } from './mutant.ts';
import { REVERTS } from './reverts/catalogue.ts';
import { checkReverts } from './reverts/check.ts';
import type { Revert } from './reverts/revert.ts';
import { formatResults, type Kill } from './table.ts';
import { Unfinished } from './unfinished.ts';

const USAGE = `npm run mutants -- [options]
  --only A,B     only these mutants, or these reverts
  --minutes M    CPU minutes for each mutant (default 10)
  --jobs N       mutants to run in parallel (default: one per core)
  --from SEED    first seed (default 1)
  --known        try the seed recorded in kills.json first
  --reverts      only check that replays and tests fail without their fixes
  --reseed       like --reverts, and search a new seed for each replay that does not

Each kill is recorded in tools/mutants/kills.json. A full run lists the mutants that it did not kill
in tools/mutants/unfinished.json, and the next run continues with them. Delete that file to run all.
Every full run checks the reverts first.
`;

/** The seed that last killed each mutant, the input of `--known`. */
const KILLS = join(ROOT, 'tools/mutants/kills.json');
const UNFINISHED = join(ROOT, 'tools/mutants/unfinished.json');

interface Plan {
  readonly mutants: readonly Mutant[];
  readonly reverts: readonly Revert[];
  readonly reseed: boolean;
  readonly minutes: number;
  readonly jobs: number;
  readonly from: number;
  readonly known: boolean;
}

function planOf(args: string[]): Plan {
  const { values } = parseArgs({
    args,
    options: {
      only: { type: 'string' },
      minutes: { type: 'string', default: '10' },
      jobs: { type: 'string', default: `${availableParallelism()}` },
      from: { type: 'string', default: '1' },
      known: { type: 'boolean', default: false },
      reverts: { type: 'boolean', default: false },
      reseed: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    process.exit(0);
  }
  const { minutes, jobs, from, known, only, reseed } = values;
  const onlyReverts = values.reverts || reseed;
  const mutants = onlyReverts ? [] : selected(MUTANTS, only, 'src/catalogue');
  const reverts = onlyReverts || only === undefined ? selected(REVERTS, only, 'src/reverts') : [];
  const numbers = { minutes: Number(minutes), jobs: Number(jobs), from: Number(from) };
  for (const [name, value] of Object.entries(numbers)) {
    if (!(value > 0))
      throw new Error(`--${name}: ${values[name as keyof typeof numbers]} is no number above 0`);
  }
  return { ...numbers, known, reseed, mutants, reverts };
}

/** Prints a usage error and returns undefined if the arguments are invalid. */
function planTyped(): Plan | undefined {
  try {
    return planOf(process.argv.slice(2));
  } catch (error) {
    console.error(`mutants: ${(error as Error).message}; --help shows the options`);
    return undefined;
  }
}

function selected<T extends Mutant>(
  all: readonly T[],
  only: string | undefined,
  folder: string,
): readonly T[] {
  if (only === undefined) return all;
  return only.split(',').map((name) => {
    const found = all.find((mutant) => mutant.name === name);
    if (found === undefined) throw new Error(`--only: there is no mutant ${name}, see ${folder}`);
    return found;
  });
}

function readKills(): Map<string, number> {
  return new Map(Object.entries(JSON.parse(readFileSync(KILLS, 'utf8')) as Record<string, number>));
}

/** Writes in catalogue order, so that the file changes only where the seeds do. */
function recordKill(mutant: Mutant, kill: Kill): void {
  // Read the file again: another partial run may have written it meanwhile.
  const kills = readKills().set(mutant.name, kill.seed);
  const kept = MUTANTS.flatMap(({ name }) => {
    const seed = kills.get(name);
    return seed === undefined ? [] : [[name, seed] as const];
  });
  writeFileSync(KILLS, `${JSON.stringify(Object.fromEntries(kept), undefined, 2)}\n`);
}

function* seedsOf({ known, from }: Plan, last: number | undefined): Iterable<number> {
  const first = known ? last : undefined;
  if (first !== undefined) yield first;
  for (let seed = from; ; seed++) if (seed !== first) yield seed;
}

/** Returns the names of the survivors. */
async function huntMutants(plan: Plan): Promise<string[]> {
  const kills = readKills();
  const isWhole = plan.mutants === MUTANTS;
  const unfinished = isWhole ? new Unfinished(UNFINISHED, MUTANTS) : undefined;
  const waiting = plan.mutants.filter((mutant) => unfinished?.has(mutant) ?? true);
  const count = waiting.length;
  if (count < plan.mutants.length) console.log(`continues the last run: ${count} mutants are left`);
  const found = new Map<string, Kill | undefined>();
  const hunters = waiting.slice(0, plan.jobs).map(() => new Hunter([...waiting]));
  const work = async (hunter: Hunter): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const last = kills.get(mutant.name);
      const kill = await hunter.hunt(mutant, seedsOf(plan, last), plan.minutes * 60);
      found.set(mutant.name, kill);
      if (kill === undefined) continue;
      recordKill(mutant, kill);
      unfinished?.killed(mutant);
    }
  };
  try {
    await Promise.all(hunters.map(work));
  } finally {
    for (const hunter of hunters) hunter.close();
  }
  const survivors = [...found].flatMap(([name, kill]) => (kill === undefined ? name : []));
  const tried = plan.mutants.filter(({ name }) => found.has(name));
  console.log(`\n${formatResults(tried, found)}`);
  return survivors;
}

async function main(): Promise<number> {
  const plan = planTyped();
  if (plan === undefined) return 2;
  const search = plan.reseed ? plan : undefined;
  const missed = plan.reverts.length > 0 ? await checkReverts(plan.reverts, search) : [];
  const survivors = plan.mutants.length > 0 ? await huntMutants(plan) : [];
  if (missed.length > 0) {
    console.log(
      `reverts not caught: ${missed.join(',')}; see "Reverts" in tools/mutants/README.md`,
    );
  }
  if (survivors.length > 0) console.log(`survivors: ${survivors.join(' ')}`);
  return missed.length + survivors.length === 0 ? 0 : 1;
}

process.exitCode = await main();
