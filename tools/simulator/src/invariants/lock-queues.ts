import { redisKeyspaces } from '@lockstep/adapter-redis';
import { toByteString } from '@lockstep/model';
import type { StateMachine } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import { LOCK_PREFIX } from './tokens.ts';

/** The names of the workload's locks. */
const NAMES = [0, 1, 2].map((at) => toByteString(Buffer.from(`${LOCK_PREFIX}${at}`)));

/**
 * LockNotIdle: a transaction that frees a lock also grants it to the head of its queue. So after
 * each entry, no free lock has waiters.
 */
export function checkLockQueues(world: World, who: string, machine: StateMachine): void {
  const keyspace = redisKeyspaces[0]!;
  for (const name of NAMES) {
    const waiting = machine.waiterCount(keyspace, name);
    if (waiting === 0 || machine.get(keyspace, name) !== undefined) continue;
    const what = `${name} is free at index ${machine.appliedIndex}`;
    world.fail('LockNotIdle', `${who}: ${what}, ${waiting} wait for it`);
  }
}
