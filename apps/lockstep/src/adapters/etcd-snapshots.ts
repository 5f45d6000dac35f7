// `etcdctl snapshot save` gets only etcd's data if its caller may not read a protocol that the
// cluster uses. The save still succeeds, because a rollback to etcd needs it. So the member raises
// an alarm, which shows the gap while the data still exists.
import { etcdAdapter } from '@lockstep/adapter-etcd';
import { redisAdapter } from '@lockstep/adapter-redis';
import type { Alarm } from '@lockstep/admin/api';
import type { Clock } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { MemberContext, Registration } from './registration.ts';

/** A nightly job keeps the alarm raised. */
const ALARM_MS = 25 * 3_600_000;

const REMEDY =
  'Back up as an administrator, with `lockstep snapshot save backup.snap`, or continuously ' +
  '(docs/operations/backup.md).';

export function otherProtocolsOf(
  { settings, protocols, replica, monitor, log }: MemberContext,
  clock: Clock,
): { used(): string[]; saved(unreadable: readonly string[]): void } {
  let alarms: Alarm[] = [];
  let savedMs = 0;
  monitor.addCheck(() => (clock.monotonicMs() - savedMs < ALARM_MS ? alarms : []));
  return {
    used: () =>
      protocols
        .filter((one) => one.name !== etcdAdapter.name && isUsed(replica.state, one))
        .map(({ name }) => name),
    saved(unreadable) {
      alarms = [];
      if (unreadable.length === 0) return;
      const member = settings.name;
      const reason =
        `The last etcd snapshot from ${member} has only etcd's data, because its caller may not ` +
        `read ${unreadable.join(', ')}.`;
      const command = 'lockstep snapshot save backup.snap';
      alarms = [
        { id: 'snapshot-incomplete', level: 'warning', member, reason, remedy: REMEDY, command },
      ];
      savedMs = clock.monotonicMs();
      log.warn(`${reason} ${REMEDY}`);
    },
  };
}

/** Deleted keys count too, because the state can keep their earlier values. */
function isUsed(state: StateView, { name, extension }: Registration['adapter']): boolean {
  return (
    extension.keyspaces.some(
      (one) => state.lastRevision(one) + state.size(one) + state.lockCounts(one).waiters > 0,
    ) ||
    extension.leaseKinds?.some(({ kind }) => state.leaseCount(kind) > 0) ||
    (name === redisAdapter.name && hasFences(state))
  );
}

/** Redis's fences are in no keyspace. */
function hasFences(state: StateView): boolean {
  let isFound = false;
  state.fences(() => {
    isFound = true;
    return false;
  });
  return isFound;
}
