// PipelinePrefix is Redis's own rule: the commands of a connection that take effect are a beginning
// of those that it sent. A command that has lost to another client's counts as applied before it.
//
// The check sees only what was sent and what is stored. No reply, error or close excuses a hole.

import { BACKLOG_MS_MAX } from '@lockstep/model';
import { leaderOf } from '../faults/leader.ts';
import { COSTLY } from '../work.ts';
import { type RedisConnection, RespError, type RespValue } from '../workload/redis-connection.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import type { Caller } from './caller.ts';
import { first, type Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

const FAULTS_MS: readonly (readonly [number, number])[] = [
  [300, 3000],
  [3000, 7000],
  [7000, 10_000],
  [10_000, 18_000],
];
/** Below the request timeout, after which a member takes a further request for a retry. */
const SILENT_MS_MAX = 5000;
const LARGE = 'x'.repeat(1_100_000);

type Words = readonly string[];

/** Work on a key of its own. It takes effect if it creates the key, or deletes a prepared one. */
interface Step {
  readonly commands: readonly Words[];
  readonly prepare?: Words;
  /** Another client sends this meanwhile, so the key shows nothing. */
  readonly rival?: Words;
}

const STEPS: readonly ((key: string) => Step)[] = [
  (key) => ({ commands: [['SET', key, '10', 'NX']] }),
  (key) => ({ commands: [['SET', key, 'me', 'NX', 'EX', '600']] }),
  (key) => ({ commands: [['SET', key, 'me']] }),
  (key) => ({ commands: [['DECR', key]] }),
  (key) => ({ commands: [['RPUSH', key, 'me']] }),
  (key) => ({ commands: [['EVAL', "return redis.call('incr', KEYS[1])", '1', key]] }),
  (key) => ({ commands: [['MULTI'], ['SETNX', key, 'me'], ['EXEC']] }),
  (key) => ({
    commands: [
      ['GET', key],
      ['INCR', key],
    ],
  }),
  (key) => ({ commands: [['LPOP', key]], prepare: ['RPUSH', key, 'job'] }),
  (key) => ({ commands: [['DEL', key]], prepare: ['SETNX', key, 'me'] }),
  (key) => ({ commands: [['SET', key, 'me']], rival: ['SET', key, 'other'] }),
];
const largeStep = (key: string): Step => ({ commands: [['SET', key, LARGE]] });

type Steps = readonly (Step & { readonly key: string })[];

function drawSteps({ stream }: Caller, name: string): Steps {
  const length = stream.pick([2, 3, 8, 30]);
  const largeAt = stream.chance(0.25) ? stream.below(length - 1) : -1;
  const prefix = stream.pick([name, name, `${COSTLY} ${name}`]);
  return Array.from({ length }, (_, at) => {
    const key = `${prefix}:${at}`;
    return { key, ...(at === largeAt ? largeStep : stream.pick(STEPS))(key) };
  });
}

/** Until a member has applied a grant, it cannot tell that the release is newer. */
function* catchUp({ stage }: Caller, connection: RedisConnection): Task<boolean> {
  for (const restMs of [BACKLOG_MS_MAX, 0]) {
    const reply = connection.isOpen && (yield* first((done) => connection.ask(['GET', 'x'], done)));
    if (reply !== null) {
      connection.close();
      yield* stage.sleep(100);
      return false;
    }
    yield* stage.sleep(restMs);
  }
  return true;
}

/** Sends without waiting for replies, at once or within `spanMs`. It stops at the first error. */
function* send(caller: Caller, connection: RedisConnection, steps: Steps, spanMs: number): Task {
  const { stage, stream, name } = caller;
  let hasFailed = false;
  const reply = (value: RespValue | undefined): void => {
    hasFailed ||= value instanceof RespError;
  };
  const gapMs = stream.pick([0, Math.min(SILENT_MS_MAX, (2 * spanMs) / steps.length)]);
  for (const { key, commands } of steps) {
    if (hasFailed || !connection.isOpen) return;
    stage.world.trace(() => `${name} sends ${commands.map(([command]) => command)} for ${key}`);
    connection.pipeline(commands.map((words) => ({ words, reply })));
    if (gapMs > 0 && stream.chance(0.8)) yield* stage.sleep(stream.fraction() * gapMs);
  }
}

/** Reads from the last step to the first, so a step that is applied meanwhile shows no hole. */
function* check(caller: Caller, steps: Steps): Task {
  const { world, oracle } = caller.stage;
  let lastApplied: string | undefined;
  let isWhole = true;
  for (const { key, prepare, rival } of steps.toReversed()) {
    if (rival !== undefined) continue;
    const exists = yield* caller.insist(() => caller.redis('EXISTS', key));
    const isApplied = exists === (prepare === undefined ? 1 : 0);
    if (isApplied) lastApplied ??= key;
    else if (lastApplied) world.fail('PipelinePrefix', `${lastApplied} is applied without ${key}`);
    isWhole &&= isApplied;
  }
  oracle.count(isWhole ? 'whole pipelines' : 'pipelines without their end');
}

export function* sendThroughFault(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { faults } = stage;
  caller.limitMs = PATIENCE_MS;
  yield* stage.sleep(FIRST_FAULT_MS);
  for (let round = 0; stage.world.nowMs < stage.settings.faultsMs; round++) {
    const steps = drawSteps(caller, `${name}:${round}`);
    for (const { key, prepare } of steps) {
      const length = prepare && (yield* caller.insist(() => caller.redis(...prepare)));
      // A push that was repeated after a fault may have been applied twice.
      if (Number(length) > 1) yield* caller.insist(() => caller.redis('LTRIM', key, '0', '0'));
    }
    const leader = stage.members.find(({ node }) => node === leaderOf(stage.nodes));
    const connection = yield* caller.connect(stream.chance(0.3) ? leader : undefined);
    connection.closesIfUnknown = false;
    if (!(yield* catchUp(caller, connection))) continue;
    const faultMs = stream.between(...stream.pick(FAULTS_MS));
    while (faults.remainingMs === 0 && stage.world.nowMs < stage.settings.faultsMs) {
      yield* stage.sleep(100);
      faults.aim(connection.adapters.node, faultMs);
    }
    yield* stage.sleep(stream.pick([0, stream.below(faultMs)]));
    yield* send(caller, connection, steps, faultMs);
    if (stream.chance(0.3)) {
      yield* stage.sleep(stream.pick([0, stream.below(faultMs)]));
      connection.socket[stream.pick(['finish', 'close', 'halfClose'] as const)]();
    }
    for (const { rival } of steps) if (rival) yield* caller.redis(...rival);
    while (connection.isOpen && connection.outstanding > 0) yield* stage.sleep(100);
    yield* stage.sleep(Math.max(1000, faults.remainingMs));
    connection.close();
    yield* check(caller, steps);
  }
}

/** The last command is sent just before an outage ends. An operator then kills the connection. */
export function* sendUntilKilled(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, faults } = stage;
  caller.limitMs = PATIENCE_MS;
  yield* stage.sleep(FIRST_FAULT_MS);
  for (let round = 0; world.nowMs < stage.settings.faultsMs; round++) {
    const steps = [0, 1].map((at) => {
      const key = `${name}:${round}:${at}`;
      return {
        key,
        commands: [
          stream.pick([
            ['SETNX', key, 'me'],
            ['INCR', key],
          ]),
        ],
      };
    });
    const connection = yield* caller.connect();
    const operator = yield* caller.connect(connection.adapters);
    const id = yield* first((done) => connection.ask(['CLIENT', 'ID'], done));
    while (faults.remainingMs === 0 && world.nowMs < stage.settings.faultsMs) {
      yield* stage.sleep(100);
      faults.aim(connection.adapters.node, 3000);
    }
    yield* stage.sleep(Math.max(0, faults.healedMs - world.nowMs - stream.between(300, 900)));
    yield* send(caller, connection, steps.slice(0, 1), 0);
    yield* stage.sleep(Math.max(0, faults.healedMs - world.nowMs - stream.below(200)));
    yield* send(caller, connection, steps.slice(1), 0);
    yield* stage.sleep(10);
    operator.ask(['CLIENT', 'KILL', 'ID', `${id}`], () => operator.close());
    yield* stage.sleep(Math.max(1000, faults.remainingMs));
    if (!connection.isOpen) stage.oracle.count('pipelines killed');
    yield* check(caller, steps);
  }
}
