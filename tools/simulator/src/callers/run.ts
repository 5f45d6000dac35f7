// A run about callers that give up. Its invariants are about what programs believe, which
// linearizability does not protect: it lets a request that timed out take effect at any later time.

import { listenToProbes } from '@lockstep/model';
import type { RunOptions, RunResult } from '../run.ts';
import type { Stream } from '../seed.ts';
import { drawSettings, type Settings } from '../settings.ts';
import { CURRENT, holding } from '../software.ts';
import { PROTOCOLS } from '../workload/plain-connection.ts';
import { World } from '../world.ts';
import { AIMED_KINDS } from './aimed-faults.ts';
import { Caller } from './caller.ts';
import { waitForComeback } from './comeback.ts';
import { Contest } from './contest.ts';
import { appendAndClose, waitAndIdle, writeBehindRead } from './cut-off.ts';
import { finalizeAfterSilentDeath } from './finalizer.ts';
import { Jobs } from './jobs.ts';
import { runPatientCallers } from './patient.ts';
import { RECIPES } from './recipes.ts';
import { createInSequence, writeAfterExpiry } from './rising-numbers.ts';
import { Stage } from './stage.ts';
import { strandWaiters } from './stranded.ts';
import type { Task } from './task.ts';
import {
  increment,
  keepWaiting,
  overwrite,
  pipeline,
  sendAndClose,
  sendAndExit,
} from './values.ts';

export const CALLER_SEEDS_FROM = 40_000_000;
export const STRANDED_SEEDS_FROM = 40_680_000;
export const JAM_SEEDS_FROM = 40_690_000;
export const COMEBACK_SEEDS_FROM = 40_700_000;
const FINALIZE_SEEDS_FROM = 40_800_000;
export const CUT_OFF_SEEDS_FROM = 40_900_000;
const END_MS = 150_000;

/** A million seeds in a row, and every fourth after them. */
export const isCallerSeed = (seed: number): boolean =>
  seed >= CALLER_SEEDS_FROM && (seed < CALLER_SEEDS_FROM + 1_000_000 || seed % 4 === 1);

const isCutOffSeed = (seed: number): boolean =>
  seed >= CUT_OFF_SEEDS_FROM && (seed < CALLER_SEEDS_FROM + 1_000_000 || seed % 40 === 1);

export function runCallers({ seed, trace }: RunOptions): RunResult {
  const world = new World(seed, trace);
  const stage = drawStage(world, world.stream('callers'));
  const { oracle, nodes, running, settings } = stage;
  world.trace(() => `programs: ${[...running]}`);
  world.trace(() => JSON.stringify(settings));
  const before = listenToProbes((name) => {
    oracle.probe(
      nodes.find(({ life }) => life === world.running),
      name,
    );
  });
  try {
    for (const node of nodes) node.start();
    world.run(END_MS * 1000, () => running.size === 0);
  } finally {
    listenToProbes(before);
  }
  if (running.size > 0 && !world.violation) world.fail('Progress', `${[...running]} did not end`);
  const { violation, digest, events, nowMs: virtualMs } = world;
  return {
    ...{ seed, violation, digest, events, virtualMs, settings },
    verdict: violation === undefined ? 'passed' : 'failed',
    ...{ counts: oracle.counts, marks: oracle.probes, struck: stage.faults.struck, faults: [] },
  };
}

function drawStage(world: World, stream: Stream): Stage {
  const settings = healthySettings(world, stream);
  if (isCutOffSeed(world.seed)) return cutOffStage(world, settings);
  if (world.seed >= FINALIZE_SEEDS_FROM && world.seed < CUT_OFF_SEEDS_FROM) {
    const stage = new Stage(world, settings, holding(5), []);
    stage.run('finalizer', finalizeAfterSilentDeath(stage));
    return stage;
  }
  const usual = { ...settings, electionMs: 1000, requestTimeoutMs: 7000 };
  if (world.seed >= COMEBACK_SEEDS_FROM && world.seed < FINALIZE_SEEDS_FROM) {
    const stage = new Stage(world, { ...usual, members: 5 }, CURRENT, []);
    stage.run('comeback', waitForComeback(stage));
    return stage;
  }
  if (world.seed >= JAM_SEEDS_FROM && world.seed < COMEBACK_SEEDS_FROM) {
    const stage = new Stage(world, usual, CURRENT, ['jam']);
    for (const program of stream.shuffled(programsOf(stage, true)).slice(0, 4))
      stage.run(...program);
    return stage;
  }
  if (world.seed >= STRANDED_SEEDS_FROM && world.seed < JAM_SEEDS_FROM) {
    const tuning = { ...usual.tuning, logEntriesMax: 50 };
    const members = world.seed % 2 === 0 ? 3 : 5;
    const stage = new Stage(world, { ...usual, tuning, members }, CURRENT, []);
    stage.run('stranded', strandWaiters(stage));
    return stage;
  }
  if (stream.chance(0.1)) {
    const stage = new Stage(world, usual, CURRENT, ['failover']);
    const protocol = stream.pick(PROTOCOLS);
    for (const name of ['patient-1', 'patient-2', 'patient-3', 'patient-4']) {
      stage.run(name, keepWaiting(new Caller(stage, name), protocol));
    }
    return stage;
  }
  const kinds = stream.shuffled(AIMED_KINDS).slice(0, stream.pick([1, 3, 11]));
  if (stream.chance(0.2)) {
    const onlyPauses = stream.chance(0.6);
    const tuning = { ...usual.tuning, logEntriesMax: 100_000 };
    const stage = new Stage(world, { ...usual, tuning }, CURRENT, onlyPauses ? ['pause'] : kinds);
    runPatientCallers(stage, onlyPauses);
    if (onlyPauses) stage.run('exiter', sendAndExit(new Caller(stage, 'exiter')));
    return stage;
  }
  // Level 5 protects only against a request that its member resends after it has seen the close.
  const stage = stream.chance(0.15)
    ? new Stage(world, settings, holding(5), ['cut and reset'])
    : new Stage(world, settings, CURRENT, kinds);
  stage.isStrict = !stage.isLevelHeld && stream.chance(0.25);
  // A slow network, or a second fault, can keep a caller's departure from the leader.
  const hasValues = stage.protectsValues || (kinds.length === 1 && kinds[0] !== 'storm');
  stage.run('closer', sendAndClose(new Caller(stage, 'closer'), stream.pick(PROTOCOLS)));
  for (const program of stream
    .shuffled(programsOf(stage, hasValues))
    .slice(0, stream.between(1, 4))) {
    stage.run(...program);
  }
  return stage;
}

function cutOffStage(world: World, settings: Settings): Stage {
  const addresses = { 'redis-sentinel': '127.0.0.1:26379' };
  const stage = new Stage(world, { ...settings, addresses }, CURRENT, ['cut and reset']);
  stage.isStrict = world.stream('strict').chance(0.5);
  const programs = {
    writeBehindRead,
    appendAndClose,
    waitAndIdle,
    writeAfterExpiry,
    createInSequence,
  };
  for (const [name, program] of Object.entries(programs)) {
    stage.run(name, program(new Caller(stage, name)));
  }
  return stage;
}

function programsOf(stage: Stage, hasValues: boolean): (readonly [name: string, program: Task])[] {
  const alone = (name: string, program: (caller: Caller) => Task) =>
    [name, program(new Caller(stage, name))] as const;
  const recipes = Object.keys(RECIPES) as (keyof typeof RECIPES)[];
  return [
    ...recipes.map((name) => [name, new Contest(stage, name).run()] as const),
    ...(hasValues ? PROTOCOLS : []).map((protocol) =>
      alone(`${protocol}-writer`, (caller) => overwrite(caller, protocol)),
    ),
    alone('counter', increment),
    alone('pipeline', pipeline),
    ['jobs', new Jobs(stage).run()],
  ];
}

/** Between the faults, a request takes far less than any caller's time limit. */
function healthySettings(world: World, stream: Stream): Settings {
  const { weather, clockRates, electionMs, diskMeanUs, logCacheBytes } = drawSettings(world);
  const perfect = { tailShare: 0, lossShare: 0, ghostShare: 0, bytesPerMs: 0 };
  return {
    ...{ clockRates, electionMs, diskMeanUs, logCacheBytes },
    ...{ clientsPerNode: 0, doorClients: 0, scriptClients: 0, pipeline: 1, thinkMs: 0 },
    ...{ faultsMs: 25_000, heartbeatMs: 100, segmentBytes: 131_072, timerGranularityMs: 0 },
    members: stream.pick([3, 3, 3, 5]),
    requestTimeoutMs: stream.pick([2000, 7000, 7000]),
    weather: { ...weather, ...perfect, meanUs: stream.pick([100, 500, 2000]) },
    tuning: {
      deferralMs: 5,
      logEntriesMax: stream.pick([50, 100_000, 100_000]),
      logEntriesTrailing: 5,
    },
    damage: 'within',
    setsFirstLevel: true,
  };
}
