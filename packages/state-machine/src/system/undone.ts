// Clients outlive a restore or recovery, and remember locks and values that it undid. These rows
// let the adapters recognize such clients.
//
// They are options that no extension declares, so they cannot be listed or set. They need no
// feature level: only offline commands write them, apply never reads them, and every release keeps
// an option that it does not know.
import type { LeaseHandle, Revision } from '@lockstep/model';
import type { ClusterOption, StateReader } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

const UNDONE_REVISIONS: ClusterOption<string> = {
  name: 'restore/undone-revisions',
  default: '',
  doc: 'For each restore, the last revision that it kept and the first of its new cluster.',
};

const LAST_LEASE: ClusterOption<number> = {
  name: 'restore/last-lease',
  default: 0,
  doc: 'The handle of the last lease that was granted before the newest restore.',
};

/** The last bound is not stored, because the new cluster's first leader chooses that revision. */
function undoneBounds(state: StateReader): Revision[] {
  const stored = state.option(UNDONE_REVISIONS);
  return stored === '' ? [] : [...stored.split(' ').map(Number), state.lastJump ?? state.revision];
}

/** Records that clients may have seen another history after `kept`. Call it before the jump. */
export function recordUndone(tx: MachineTransaction, kept: Revision): void {
  tx.setOption(UNDONE_REVISIONS, [...undoneBounds(tx), kept].join(' '));
}

export function recordInheritedLeases(tx: MachineTransaction): void {
  tx.setOption(LAST_LEASE, tx.store.meta.lastLease);
}

/**
 * If a restore or recovery undid `revision`, returns the revision at which the history continues.
 * That includes the revisions of clusters that were restored earlier and then given up.
 */
export function undoneUntil(state: StateReader, revision: Revision): Revision | undefined {
  const bounds = undoneBounds(state);
  return bounds.findLast((end, at) => at % 2 === 1 && bounds[at - 1]! < revision && revision < end);
}

/** Whether the lease is older than a restore or recovery, which may have undone its locks. */
export const isInherited = (state: StateReader, lease: LeaseHandle): boolean =>
  lease <= state.option(LAST_LEASE);
