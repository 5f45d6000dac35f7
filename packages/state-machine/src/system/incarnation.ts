import { type Incarnation, type MemberId, probe } from '@lockstep/model';
import type { MachineTransaction } from '../transaction/transaction.ts';

/** Ends a member's incarnation. Its waiters and its connections' locks are removed, and its later
 * commands are void. */
export function endIncarnation(tx: MachineTransaction, member: MemberId): void {
  const row = tx.store.duplicates.rows.get(member);
  if (row === undefined) return;
  probe('lease of a member expired');
  const { alive } = row;
  row.alive = false;
  tx.touchRow(row);
  tx.undoWith(() => {
    row.alive = alive;
  });
  endBelow(tx, member, row.incarnation + 1);
}

/** Ends a member's earlier incarnations, and numbers the new one's commands from 1. */
export function openIncarnation(
  tx: MachineTransaction,
  member: MemberId,
  incarnation: Incarnation,
): void {
  endBelow(tx, member, incarnation);
  const row = tx.store.duplicates.ofMember(member);
  const { incarnation: former, lastSequence, alive } = row;
  row.incarnation = incarnation;
  row.lastSequence = 0;
  row.alive = true;
  tx.touchRow(row);
  tx.undoWith(() => {
    row.incarnation = former;
    row.lastSequence = lastSequence;
    row.alive = alive;
  });
}

function endBelow(tx: MachineTransaction, member: MemberId, below: Incarnation): void {
  const { queues, leases } = tx.store;
  for (const waiter of queues.ofIncarnations(member, below)) tx.removeWaiter(waiter.id);
  for (const kind of tx.registry.leaseKinds.endingWithIncarnation) {
    for (const lease of leases.ofKind(kind)) {
      if (lease.origin === member && lease.incarnation < below) tx.endLease(lease, 'revoked');
    }
  }
}
