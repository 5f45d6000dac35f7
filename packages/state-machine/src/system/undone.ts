// Clients outlive a restore or recovery, and remember locks and values that it undid. This record
// lets the adapters recognize such clients. Apply never reads it.
//
// From level 5 on it is an option that no extension declares, so it cannot be listed or set. Below
// that level each restored member keeps it outside the state, until it can submit it.
import {
  type BinaryReader,
  BinaryWriter,
  type LeaseHandle,
  ProcedureFamily,
  type Revision,
  SINCE,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import { beginRestore } from '../changes/periods.ts';
import type { ClusterOption, Procedure, StateReader, Transaction } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

const RECORD_UNDONE = ProcedureFamily.System + 17;

const UNDONE: ClusterOption<string> = {
  name: 'restore/undone',
  default: '',
  doc: 'The last inherited lease, then the bounds of the revisions that each restore undid.',
};

const recordOf = (state: StateReader): string => state.option(UNDONE) || state.localUndone || '';

const lastInherited = (state: StateReader): LeaseHandle =>
  Number.parseInt(recordOf(state), 10) || 0;

/** The last bound is not stored, because the new cluster's first leader chooses that revision. */
function undoneBounds(state: StateReader): Revision[] {
  const stored = recordOf(state).split(' ').slice(1).map(Number);
  return stored.length === 0 ? [] : [...stored, state.lastJump];
}

/**
 * A backup from below level 5 does not say what an earlier restore undid, so everything before its
 * jump counts. Data from etcd or ZooKeeper has no members, and its jump undid nothing.
 */
function earlierBounds(tx: MachineTransaction): Revision[] {
  const isUnknown = recordOf(tx) === '' && tx.lastJump > 0 && tx.store.members.size > 0;
  return isUnknown ? [0, tx.lastJump] : undoneBounds(tx);
}

/** Records that clients may have seen another history after `kept`. Call it before any change. */
export function recordUndone(tx: MachineTransaction, kept: Revision, keepsLeases = false): void {
  beginRestore(tx);
  const lease = keepsLeases ? lastInherited(tx) : tx.store.meta.lastLease;
  const record = [lease, ...earlierBounds(tx), kept].join(' ');
  const isInState = tx.featureLevel >= SINCE.undoneRevisions;
  if (isInState) tx.setOption(UNDONE, record);
  tx.store.localUndone = isInState ? undefined : record;
}

/** The command that moves this member's record into the state, if it is not there. */
export function dueUndoneRecord(state: StateReader): Uint8Array | undefined {
  const { localUndone } = state;
  if (!localUndone || state.option(UNDONE) !== '') return undefined;
  const writer = writeCommandHead(new BinaryWriter(64), RECORD_UNDONE, 1);
  return writer.bytes(utf8Bytes(localUndone)).take();
}

export const recordUndoneProcedure: Procedure<string, void> = {
  id: RECORD_UNDONE,
  version: 1,
  name: 'system.record-undone',
  since: SINCE.undoneRevisions,
  readOnly: false,
  decode: (reader: BinaryReader) => utf8Text(reader.bytes()),
  run: (tx: Transaction, record: string) => (tx as MachineTransaction).setOption(UNDONE, record),
};

/**
 * If a restore or recovery undid `revision`, returns the revision at which the history continues.
 * That includes the revisions of clusters that were restored earlier and then given up.
 */
export function undoneUntil(state: StateReader, revision: Revision): Revision | undefined {
  const bounds = undoneBounds(state);
  return bounds.findLast((end, at) => at % 2 === 1 && bounds[at - 1]! < revision && revision < end);
}

/** The newest revision that the last restore or recovery has kept; 0 if there was none. */
export const lastRestored = (state: StateReader): Revision => undoneBounds(state).at(-2) ?? 0;

/** Whether the lease is older than a restore or recovery, which may have undone its locks. */
export const isInherited = (state: StateReader, lease: LeaseHandle): boolean =>
  lease <= lastInherited(state);
