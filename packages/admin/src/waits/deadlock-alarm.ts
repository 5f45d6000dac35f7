import { keyBytes } from '@lockstep/replica';
import type { Alarm } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import { addressOf } from '../clients/identity.ts';
import { inspectCommand } from '../locks/abbreviation.ts';
import type { AwaitedLock, Wait } from './wait-graph.ts';
import type { Worker } from './workers.ts';

const STEPS_SHOWN = 5;

const nameOf = ({ source, key }: AwaitedLock): string =>
  excerpt(source.inspector.nameOf?.(key) ?? key);
const lockText = (lock: AwaitedLock): string => `the ${lock.source.protocol} lock ${nameOf(lock)}`;

/** Alarms are logged. A Redis owner, a Consul value or a node's data may be secret. */
function workerText({ party: { identifier }, client }: Worker): string {
  const given = client?.protocol === 'etcd' ? identifier : client?.name && keyBytes(client.name);
  const name = given ? excerpt(given) : 'a client';
  return client === undefined ? name : `${name} at ${addressOf(client)}`;
}

export function deadlockAlarm(cycle: readonly Wait[]): Alarm {
  const steps = cycle.slice(0, STEPS_SHOWN).map(({ worker, lock }, at) => {
    const held = cycle.at(at - 1)!.lock;
    return `${workerText(worker)} holds ${lockText(held)} and waits for ${lockText(lock)}`;
  });
  if (cycle.length > STEPS_SHOWN) steps.push(`and ${cycle.length - STEPS_SHOWN} more`);
  const { lock } = cycle[0]!;
  return {
    id: 'deadlock',
    level: 'warning',
    reason: `Probable deadlock: ${steps.join('; ')}.`,
    remedy:
      'Restart one of these workers, or release one of the locks. Lockstep does neither by ' +
      'itself. To prevent it, take the locks in the same order everywhere.',
    command: inspectCommand(lock.source, lock.key),
  };
}
