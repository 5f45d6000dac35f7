import { leaderOf } from '../faults/leader.ts';
import { Caller } from './caller.ts';
import { checkReturningFollowers } from './health-check.ts';
import type { Stage } from './stage.ts';
import { start, type Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

const ROUNDS = 5;

/**
 * FailoverInvisible under a leader that has restarted. A majority restarts, so that one of them
 * often wins. The other members hold the whole log, and their callers keep waiting.
 */
export function* waitForComeback(stage: Stage): Task {
  const { world, nodes } = stage;
  const stream = world.stream('comeback');
  yield* stage.sleep(3000);
  for (let round = 0; round < ROUNDS; round++) {
    while (!isAtRest(stage)) yield* stage.sleep(10);
    const leader = leaderOf(nodes)!;
    const followers = stream.shuffled(nodes.filter((node) => node !== leader));
    const majority = [leader, ...followers.slice(0, followers.length / 2)];
    for (const node of majority) node.crash(false);
    for (const name of ['a', 'b', 'c'].map((letter) => `patient-${round}${letter}`)) {
      start(world, writeOnce(new Caller(stage, name)));
    }
    yield* stage.sleep(stream.between(300, 1000));
    for (const node of majority) node.start();
    yield* stage.sleep(stage.settings.requestTimeoutMs + 1000);
  }
  yield* checkReturningFollowers(stage);
}

function isAtRest({ nodes }: Stage): boolean {
  const lastIndex = leaderOf(nodes)?.replica?.raft.lastIndex;
  return (
    lastIndex !== undefined && nodes.every(({ replica }) => replica?.raft.commit === lastIndex)
  );
}

function* writeOnce(caller: Caller): Task {
  const { stage, name } = caller;
  caller.limitMs = PATIENCE_MS;
  const visit = yield* caller.visit();
  yield* caller.consul('PUT kv/shared', name);
  stage.oracle.count('patient writes');
  if (visit.failure !== undefined) {
    stage.world.fail('FailoverInvisible', `${name} gets: ${visit.failure}`);
  }
}
