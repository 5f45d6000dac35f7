import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { costlyInvariants } from '@lockstep/model';
import { type Plan, planOf, USAGE } from './command-line.ts';
import { probeCatalogue } from './probe-catalogue.ts';
import { profileOptions } from './profiles.ts';
import { optionsOf, readReplay, replayOf, writeReplay } from './replay.ts';
import type { RunResult } from './result.ts';
import { scenarioOf } from './scenarios.ts';
import {
  type Settings,
  withBridge,
  withCareless,
  withConsul,
  withRestores,
  withTenants,
  withUpgrade,
} from './settings.ts';
import { shrink } from './shrink.ts';
import { type RunOptions, simulate } from './simulate.ts';
import { Tally } from './tally.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PROGRESS_MS = 10_000;
/** The flags that add a workload to every seed. */
const WORKLOADS = {
  bridge: withBridge,
  consul: withConsul,
  careless: withCareless,
  tenants: withTenants,
  upgrade: withUpgrade,
  restores: withRestores,
};

const forcedBy = (plan: Plan) =>
  (Object.keys(WORKLOADS) as (keyof typeof WORKLOADS)[]).filter((flag) => plan[flag]);

function optionsFor(plan: Plan, seed: number): RunOptions {
  const { kinds, replay, profile, scenario = scenarioOf(seed) } = plan;
  const trace = plan.verbose ? (line: string) => console.log(line) : undefined;
  const options: RunOptions =
    replay !== undefined
      ? optionsOf(readReplay(replay))
      : profile !== undefined
        ? profileOptions(profile, seed)
        : { seed, scenario, ...(kinds && { kinds }) };
  const adjust = (drawn: Settings): Settings => {
    const adjusted = options.adjust?.(drawn) ?? drawn;
    if (adjusted.callers || adjusted.backup) return adjusted;
    return forcedBy(plan).reduce((settings, flag) => WORKLOADS[flag](settings), adjusted);
  };
  return { ...options, adjust, ...(trace && { trace }) };
}

function digestText({ digest }: RunResult): string {
  return digest.toString(16).padStart(8, '0');
}

/** The verdict and, for a failure, the command that reproduces it. */
function describe(result: RunResult, plan: Plan): string {
  const { seed, violation, virtualMs } = result;
  const digest = digestText(result);
  const scenario = plan.scenario ?? scenarioOf(seed);
  const drawn = (plan.replay ?? plan.profile) === undefined ? ` (${scenario})` : '';
  if (violation === undefined) return `seed ${seed}: ok, digest ${digest}${drawn}`;
  const at = (violation.atUs / 1000).toFixed(3);
  const where = `${violation.invariant} at ${at} ms of ${Math.round(virtualMs)}`;
  const only = plan.kinds === undefined ? '' : ` --only '${plan.kinds.join(',') || 'none'}'`;
  const what =
    plan.replay === undefined
      ? `--scenario ${scenario} --seed ${seed}${only}`
      : `--replay ${plan.replay}`;
  const forced = forcedBy(plan)
    .map((flag) => ` --${flag}`)
    .join('');
  return (
    `seed ${seed}: FAILED ${where}, digest ${digest}: ${violation.message}\n` +
    `  replay: npm run simulate -- ${what}${forced} --verbose`
  );
}

/** Writes the replay file, after shrinking the run if requested. */
async function keep(result: RunResult, plan: Plan): Promise<void> {
  if (!plan.shrink && plan.out === undefined) return;
  const tell = (line: string): void => console.log(`  ${line}`);
  const small = plan.shrink ? await shrink(result, { tell }) : result;
  const path = join(plan.out ?? '.', `seed-${result.seed}.json`);
  const { invariant = '', message = '' } = small.violation ?? {};
  writeReplay(
    path,
    replayOf(small, invariant === '' ? 'passed' : `${invariant}: ${message}`.slice(0, 300)),
  );
  console.log(`  written: npm run simulate -- --replay ${path} --verbose`);
}

async function runAll(plan: Plan, tally: Tally): Promise<void> {
  const startMs = performance.now();
  let toldMs = startMs;
  const { last } = plan;
  for (let seed = plan.first; seed <= last; seed++) {
    const nowMs = performance.now();
    if (nowMs - startMs >= plan.minutes * 60_000) break;
    const result = await simulate(optionsFor(plan, seed));
    tally.add(result);
    const failed = result.violation !== undefined;
    if (failed || plan.digest || plan.first === last) console.log(describe(result, plan));
    if (failed || plan.first === last) await keep(result, plan);
    if (nowMs - toldMs < PROGRESS_MS) continue;
    toldMs = nowMs;
    console.log(tally.progress(seed));
  }
}

/** Prints a usage error and returns undefined if the arguments are invalid. */
function planTyped(): { readonly plan: Plan | undefined } | undefined {
  try {
    const plan = planOf(process.argv.slice(2), Math.floor(Date.now() / 1000));
    if (plan?.replay !== undefined) readReplay(plan.replay);
    return { plan };
  } catch (error) {
    console.error(`simulate: ${(error as Error).message}; --help shows the options`);
    return undefined;
  }
}

async function main(): Promise<number> {
  const typed = planTyped();
  if (typed === undefined) return 2;
  const { plan } = typed;
  if (plan === undefined) {
    process.stdout.write(USAGE);
    return 0;
  }
  const tally = new Tally();
  const cpuStart = process.cpuUsage();
  const range = plan.last === Number.MAX_SAFE_INTEGER ? 'on' : `to ${plan.last}`;
  if (plan.last > plan.first) console.log(`seeds ${plan.first} ${range}, node ${process.version}`);
  await runAll(plan, tally);
  const { user, system } = process.cpuUsage(cpuStart);
  const catalogue = probeCatalogue(ROOT);
  for (const line of tally.summary((user + system) / 60e6, catalogue)) console.log(line);
  const details = plan.marks || plan.first === plan.last;
  if (details) for (const line of tally.details(catalogue)) console.log(line);
  return tally.failures.length === 0 ? 0 : 1;
}

costlyInvariants.areOn = true;
process.exitCode = await main();
