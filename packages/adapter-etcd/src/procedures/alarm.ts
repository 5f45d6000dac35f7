import type { BinaryReader, BinaryWriter } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Procedure, StateReader } from '@lockstep/state-machine';
import { type AlarmMember, AlarmType } from '../gen/rpc.ts';
import { ALARMS, alarmKey } from '../state/alarms.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

export interface AlarmChange extends AlarmMember {
  readonly raised: boolean;
}

export function writeAlarm(writer: BinaryWriter, change: AlarmChange): void {
  writer
    .u8(change.raised ? 1 : 0)
    .u8(change.alarm)
    .i64(change.memberID);
}

export interface AlarmResult {
  readonly kind: 'alarm';
  /** False if the alarm to clear was not raised. */
  readonly found: boolean;
}

/** Raises an alarm, or clears one that was raised manually. */
export const alarmProcedure: Procedure<AlarmChange, AlarmResult> = {
  id: ProcedureId.Alarm,
  version: 1,
  name: 'etcd.alarm',
  readOnly: false,
  since: SINCE.quota,
  decode: (reader: BinaryReader) => ({
    raised: reader.u8() === 1,
    alarm: reader.u8() as AlarmType,
    memberID: BigInt.asUintN(64, reader.i64()),
  }),
  run(tx, change) {
    const key = alarmKey(change);
    const found = tx.get(ALARMS, key) !== undefined;
    if (change.raised && !found) tx.put(ALARMS, key, new Uint8Array(0));
    if (!change.raised && found) tx.delete(ALARMS, key);
    return { kind: 'alarm', found: found || change.raised };
  },
};

/** Wraps a procedure so that it fails under CORRUPT, and under NOSPACE if it `adds` data. */
export function heedingAlarms<A, R>(
  procedure: Procedure<A, R | Failure>,
  adds: (args: A) => boolean,
): Procedure<A, R | Failure> {
  return {
    ...procedure,
    run(tx, args) {
      const byHand = tx.size(ALARMS) > 0;
      if (byHand && isRaised(tx, AlarmType.CORRUPT)) return failure('CORRUPT');
      const noSpace = tx.outOfSpace || (byHand && isRaised(tx, AlarmType.NOSPACE));
      return noSpace && adds(args) ? failure('NO_SPACE') : procedure.run(tx, args);
    },
  };
}

function isRaised(state: StateReader, type: AlarmType): boolean {
  let raised = false;
  const [from, to] = [String.fromCharCode(type), String.fromCharCode(type + 1)];
  state.range(ALARMS, from, to, () => {
    raised = true;
    return false;
  });
  return raised;
}
