// A run about callers that give up. Its invariants are about what programs believe, which
// linearizability does not protect: it lets a request that timed out take effect at any later time.

import { type RunResult, resultOf } from '../result.ts';
import type { Settings } from '../settings.ts';
import { PROTOCOLS } from '../workload/plain-connection.ts';
import type { World } from '../world.ts';
import type { AimedFault } from './aimed-faults.ts';
import { Caller } from './caller.ts';
import { waitForComeback } from './comeback.ts';
import { Contest, enterAndLeave } from './contest.ts';
import { appendAndClose, popAndClose, waitAndIdle, writeBehindRead } from './cut-off.ts';
import { finalizeAfterSilentDeath } from './finalizer.ts';
import { Jobs } from './jobs.ts';
import { giveUpInLongAbsence } from './long-absence.ts';
import { runPatientCallers } from './patient.ts';
import { closeAndOvertake, finishAndExit, loadAndClose, replaceList } from './pipelines.ts';
import { sendThroughFault, sendUntilKilled } from './prefix.ts';
import { RECIPES } from './recipes.ts';
import { createInSequence, writeAfterExpiry } from './rising-numbers.ts';
import { giveUpInShortFreeze } from './short-freeze.ts';
import { Stage } from './stage.ts';
import { strandWaiters } from './stranded.ts';
import type { Task } from './task.ts';
import { workWithoutRival } from './unrivalled.ts';
import {
  increment,
  keepWaiting,
  overwrite,
  pipeline,
  sendAndClose,
  sendAndExit,
} from './values.ts';

const END_MS = 150_000;

type Program = (stage: Stage, name: string) => void;

const staged =
  (program: (stage: Stage) => Task): Program =>
  (stage, name) =>
    stage.run(name, program(stage));

const alone =
  (program: (caller: Caller) => Task): Program =>
  (stage, name) =>
    stage.run(name, program(new Caller(stage, name)));

/** Scenarios and replay files refer to the programs by these names. */
const PROGRAMS: Record<string, Program> = {
  counter: alone(increment),
  pipeline: alone(pipeline),
  enterAndLeave: alone(enterAndLeave),
  exiter: alone(sendAndExit),
  writeBehindRead: alone(writeBehindRead),
  appendAndClose: alone(appendAndClose),
  popAndClose: alone(popAndClose),
  waitAndIdle: alone(waitAndIdle),
  writeAfterExpiry: alone(writeAfterExpiry),
  createInSequence: alone(createInSequence),
  closeAndOvertake: alone(closeAndOvertake),
  loadAndClose: alone(loadAndClose),
  finishAndExit: alone(finishAndExit),
  unrivalled: alone(workWithoutRival),
  replaceList: alone(replaceList),
  longAbsence: alone(giveUpInLongAbsence),
  shortFreeze: alone(giveUpInShortFreeze),
  jobs: staged((stage) => new Jobs(stage).run()),
  stranded: staged(strandWaiters),
  comeback: staged(waitForComeback),
  finalizer: staged(finalizeAfterSilentDeath),
  prefix: (stage) => {
    for (const at of [1, 2, 3]) alone(sendThroughFault)(stage, `pipeline-${at}`);
  },
  killedPrefix: alone(sendUntilKilled),
  patient: (stage) => runPatientCallers(stage, stage.faults.areOnlyPauses),
};
for (const name of Object.keys(RECIPES) as (keyof typeof RECIPES)[]) {
  PROGRAMS[name] = staged((stage) => new Contest(stage, name).run());
}
for (const protocol of PROTOCOLS) {
  const [closer, waiter] = [sendAndClose, keepWaiting].map((program) =>
    alone((caller) => program(caller, protocol)),
  );
  PROGRAMS[`${protocol}-writer`] = alone((caller) => overwrite(caller, protocol));
  PROGRAMS[`${protocol}-closer`] = (stage) => closer!(stage, 'closer');
  PROGRAMS[`${protocol}-waiters`] = (stage) => {
    for (const at of [1, 2, 3, 4]) waiter!(stage, `patient-${at}`);
  };
}

/** Without a script, the faults are drawn during the run. The result lists them. */
export function runCallers(
  world: World,
  settings: Settings,
  script?: readonly AimedFault[],
): RunResult {
  const stage = new Stage(world, settings, script);
  const { oracle, running, faults } = stage;
  world.trace(() => JSON.stringify(settings));
  for (const name of settings.callers!.programs) {
    if (!Object.hasOwn(PROGRAMS, name)) throw new Error(`there is no program ${name}`);
    PROGRAMS[name]!(stage, name);
  }
  stage.cluster.probing(oracle.probe.bind(oracle), () => {
    for (const node of stage.nodes) node.start();
    world.run(END_MS * 1000, () => running.size === 0);
  });
  if (running.size > 0 && !world.violation) world.fail('Progress', `${[...running]} did not end`);
  const { counts, probes: marks } = oracle;
  return resultOf(world, { settings, counts, marks, struck: faults.struck, faults: faults.script });
}
