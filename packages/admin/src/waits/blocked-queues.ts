// Finds the queues whose next waiter waits for a key that is no contender.
import type { Sliced } from '@lockstep/model';
import type { Alarm } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import { inspectCommand } from '../locks/abbreviation.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';

export function* blockedQueues({ sources, replica }: LockMonitor, limit: number): Sliced<Alarm[]> {
  const found: Alarm[] = [];
  for (const source of sources) {
    const { inspector, protocol } = source;
    for (const key of inspector.contended?.() ?? []) {
      yield;
      const lock = inspector.summary(key, replica.state.time, false);
      if (lock?.blockedBy === undefined || !lock.isBlockedByData || source.isHidden(key)) continue;
      const name = excerpt(inspector.nameOf?.(key) ?? key);
      found.push({
        id: 'blocked-queue',
        level: 'warning',
        reason:
          `The waiters of the ${protocol} lock ${name} wait for the key ` +
          `${excerpt(lock.blockedBy)}, which is no contender.`,
        remedy: 'Move or delete that key, or give the lock another name.',
        command: inspectCommand(source, key),
      });
      if (found.length >= limit) return found;
    }
  }
  return found;
}
