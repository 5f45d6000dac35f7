import { BinaryWriter, type ByteString, EMPTY_BYTES } from '@lockstep/model';
import type { KeyspaceDefinition, StateReader } from '@lockstep/state-machine';
import { type AlarmMember, AlarmType } from '../gen/rpc.ts';

/** Manually raised alarms, keyed by type and member. The quota's alarm is never stored. */
export const ALARMS: KeyspaceDefinition<Uint8Array> = {
  id: 19,
  name: 'etcd/alarms',
  history: false,
  ordered: true,
  unnumbered: true,
  codec: {
    encode: () => {},
    decode: () => EMPTY_BYTES,
    sizeBytes: () => 0,
  },
};

export function alarmKey({ alarm, memberID }: AlarmMember): ByteString {
  const id = new BinaryWriter(16).i64(memberID).take();
  return String.fromCharCode(alarm, ...id);
}

function alarmOf(key: ByteString): AlarmMember {
  const id = Buffer.from(key, 'latin1').readBigInt64LE(1);
  return { alarm: key.charCodeAt(0) as AlarmType, memberID: BigInt.asUintN(64, id) };
}

/**
 * The active alarms. A full quota is reported as an alarm of the first member, since all members
 * have the same state. It clears when space is free again.
 */
export function raisedAlarms(state: StateReader): AlarmMember[] {
  const alarms: AlarmMember[] = [];
  const [first] = state.outOfSpace ? state.members() : [];
  if (first !== undefined) alarms.push({ alarm: AlarmType.NOSPACE, memberID: first.etcdId });
  state.range(ALARMS, '', undefined, (key) => {
    const alarm = alarmOf(key);
    const known = alarms.some((each) => alarmKey(each) === key);
    if (!known) alarms.push(alarm);
    return true;
  });
  return alarms;
}

export const ALARM_NAMES: Readonly<Record<AlarmType, string>> = {
  [AlarmType.NONE]: 'NONE',
  [AlarmType.NOSPACE]: 'NOSPACE',
  [AlarmType.CORRUPT]: 'CORRUPT',
  [AlarmType.UNRECOGNIZED]: 'UNRECOGNIZED',
};
