import { leaderOf } from '../faults/leader.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import { Caller, LIMIT_MS_MIN } from './caller.ts';
import { RECIPES } from './recipes.ts';
import type { Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

/** Longer than a member's lease, and shorter than the request timeout. */
const ABSENCE_MS = 5000;

/**
 * OneBeliever: a release waits in a member that loses its lease meanwhile. Its caller gives up
 * unseen, and locks again elsewhere. The member's next incarnation sends that release again.
 */
export function* giveUpInLongAbsence(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { faults, world, oracle } = stage;
  const recipe = RECIPES[stream.pick(['mutex', 'setNx', 'lockCommand', 'consul'] as const)];
  const rival = new Caller(stage, 'rival');
  caller.limitMs = rival.limitMs = PATIENCE_MS;
  caller.neverCloses = true;
  yield* stage.sleep(FIRST_FAULT_MS);
  const member = stage.members.find(({ node }) => node !== leaderOf(stage.nodes))!;
  caller.startAt(member);
  const [lock, rivalsLock] = [yield* recipe(caller, name), yield* recipe(rival, name)];
  yield* lock.acquire();
  while (faults.script.length === 0 && !faults.areOver) {
    yield* stage.sleep(100);
    faults.aim(member.node, ABSENCE_MS);
  }
  if (faults.script[0]?.aim !== 'member') return;
  yield* stage.sleep(stream.between(100, ABSENCE_MS - 2000));
  caller.limitMs = LIMIT_MS_MIN;
  yield* lock.release();
  caller.limitMs = PATIENCE_MS;
  yield* lock.release();
  const believes = yield* lock.acquire();
  yield* stage.sleep(faults.remainingMs);
  if (believes?.() && (yield* rivalsLock.acquire()))
    world.fail('OneBeliever', `${name} and its rival both have the lock`);
  oracle.count('locks kept through an absence');
}
