// `etcdctl snapshot save` gets only etcd's data if its caller may not read a protocol that the
// cluster uses. The save still succeeds, because a rollback to etcd needs it. So the member raises
// an alarm, which shows the gap while the data still exists.
import { etcdAdapter } from '@lockstep/adapter-etcd';
import type { Alarm } from '@lockstep/admin/api';
import type { Clock } from '@lockstep/model';
import type { MemberContext } from './registration.ts';
import { usedProtocols } from './used-protocols.ts';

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
    used: () => usedProtocols(replica.state, protocols).filter((name) => name !== etcdAdapter.name),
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
