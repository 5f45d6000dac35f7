// NeverRefused: a caller that waits for every answer, and releases only what it holds, gets no
// error from a short pause. Other faults can cause errors, but never "held up".
import { lateOutcomes } from '@lockstep/model';
import { PROTOCOLS } from '../workload/plain-connection.ts';
import { Caller, WAYS } from './caller.ts';
import { READ_LOCK, RECIPES } from './recipes.ts';
import type { Stage } from './stage.ts';
import type { Task } from './task.ts';
import { PATIENCE_MS, REGISTERS } from './values.ts';

/** Prepares a program, and returns its round. `key` is shared with other callers. */
type Program = (caller: Caller, key: string) => Task<() => Task<unknown>>;

const redisProgram = (commands: (key: string, owner: string) => string[][]): Program =>
  function* (caller, key) {
    yield* caller.visit();
    return function* () {
      for (const words of commands(key, caller.name)) {
        yield* caller.aim();
        if ((yield* caller.redis(...words)) === undefined) return;
      }
    };
  };

const lockProgram = (name: keyof typeof RECIPES): Program =>
  function* (caller, key) {
    const lock = yield* RECIPES[name](caller, key);
    return function* () {
      // A contender of a Mutex must also leave the queue.
      if ((yield* lock.acquire()) === undefined && name !== 'mutex') return;
      yield* caller.aim();
      yield* lock.release();
    };
  };

const PROGRAMS: Record<string, Program> = {
  ...Object.fromEntries(
    (['mutex', 'setNx', 'consul', 'lockService', 'lockCommand'] as const).map((name) => [
      name,
      lockProgram(name),
    ]),
  ),
  *values(caller, key) {
    yield* caller.visit();
    return () => {
      const register = REGISTERS[caller.stream.pick(PROTOCOLS)](caller, key);
      return caller.stream.chance(0.7) ? register.put('1') : register.change();
    };
  },
  queue: redisProgram((key, owner) => [
    ['LPUSH', key, owner],
    ['RPOP', key],
  ]),
  readLock: redisProgram((key, owner) => READ_LOCK.map((lua) => ['EVAL', lua, '1', key, owner])),
  sharedLock: redisProgram((key, owner) => [
    ['LOCK', 'ACQUIRE', key, owner, 'EX', '600', 'SHARED'],
    ['LOCK', 'EXTEND', key, owner, 'EX', '600'],
    ['LOCK', 'RELEASE', key, owner],
  ]),
};

export function runPatientCallers(stage: Stage, onlyPauses: boolean): void {
  const stream = stage.world.stream('patient callers');
  for (const [key, program] of stream.shuffled(Object.entries(PROGRAMS)).slice(0, 2)) {
    for (const name of [1, 2, 3].map((at) => `${key}-${at}`)) {
      const caller = new Caller(stage, name);
      caller.limitMs = PATIENCE_MS;
      if (onlyPauses && key !== 'values') caller.way = stream.pick(WAYS);
      stage.run(name, repeat(caller, program(caller, key), onlyPauses));
    }
  }
}

function* repeat(caller: Caller, program: ReturnType<Program>, onlyPauses: boolean): Task {
  const { stage, stream, name } = caller;
  yield* stage.sleep(1000);
  const { refused } = lateOutcomes.counts;
  const round = yield* program;
  // After an error, it no longer knows what it holds.
  while (!stage.faults.areOver && caller.firstFailure === undefined) {
    yield* caller.aim();
    yield* round();
    stage.oracle.count(`patient rounds: ${caller.way}`);
    yield* stage.sleep(stream.exponential(250));
  }
  const failure = caller.firstFailure;
  // etcd's clients see a refusal as a timeout.
  if (failure !== undefined && (onlyPauses || lateOutcomes.counts.refused > refused))
    stage.world.fail('NeverRefused', `${name} gets: ${failure}`);
}
