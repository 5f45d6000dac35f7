import {
  type AlarmMember,
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  type AlarmResponse,
  AlarmType,
} from '../gen/rpc.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import { type AlarmResult, writeAlarm } from '../procedures/alarm.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { raisedAlarms } from '../state/alarms.ts';
import type { Call, Done } from '../wire/call.ts';

/**
 * Lists, raises and clears alarms. The quota's alarm clears itself when space is free again.
 * Disarming it earlier succeeds but has no effect, as etcd would raise it at the next write.
 */
export function answerAlarm(
  server: EtcdServer,
  request: AlarmRequest,
  call: Call,
  done: Done<AlarmResponse>,
): void {
  const answer = (alarms: AlarmMember[]): void =>
    done(undefined, { header: server.header(), alarms });
  const { action, alarm, memberID } = request;
  const raised = (): AlarmMember[] => raisedAlarms(server.replica.state);
  if (action === AlarmRequest_AlarmAction.GET) {
    const wanted = (each: AlarmMember): boolean => alarm === AlarmType.NONE || each.alarm === alarm;
    server.read(call, done, () => answer(raised().filter(wanted)));
    return;
  }
  if (alarm !== AlarmType.NOSPACE && alarm !== AlarmType.CORRUPT) {
    answer([]);
    return;
  }
  const change = { alarm, memberID, raised: action === AlarmRequest_AlarmAction.ACTIVATE };
  const before = raised().some((each) => each.alarm === alarm && each.memberID === memberID);
  const writer = server.command(ProcedureId.Alarm, call);
  writeAlarm(writer, change);
  const reply = new CommandReply<AlarmResult, AlarmResponse>(done, ({ found }) =>
    answer(found || before ? [{ alarm, memberID }] : []),
  );
  server.submit(writer, reply, done);
}
