import {
  type BinaryReader,
  BinaryWriter,
  LeaseKind,
  type MemberId,
  ProcedureFamily,
  type Revision,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Transaction } from '../contract.ts';
import { forceLock } from '../lock/lock-table.ts';
import { updatedMember } from '../store/member-table.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { setMember } from './hello.ts';
import { endIncarnation } from './incarnation.ts';
import {
  type RevisionStep,
  readRevisionStep,
  steppedRevision,
  writeRevisionStep,
} from './revision-floor.ts';
import { recordUndone } from './undone.ts';

const FORCE_NEW_CLUSTER = ProcedureFamily.System + 32;

export interface ForceNewCluster extends RevisionStep {
  /** The surviving member, which becomes the new cluster's only voter. */
  readonly member: MemberId;
  readonly clusterId: bigint;
  /** The address at which later members reach it. '' keeps the recorded address. */
  readonly peerAddress: string;
  /**
   * The last revision known to be committed. The lost majority may have given the later ones to
   * other writes. Default, or 0: the state's revision.
   */
  readonly committed?: Revision;
}

/**
 * Turns the state into that of a new cluster of one member, after a majority is permanently lost.
 * Never proposed: `lockstep recover` applies it to a stopped member's state, outside the log.
 */
export function encodeForceNewCluster({
  member,
  clusterId,
  peerAddress,
  committed = 0,
  ...step
}: ForceNewCluster): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), FORCE_NEW_CLUSTER, 1)
    .varint(member)
    .i64(clusterId);
  return writeRevisionStep(writer.bytes(utf8Bytes(peerAddress)), step)
    .varint(committed)
    .take();
}

/** Result: the new cluster's first revision, or 0 if the member is unknown. */
export const forceNewClusterProcedure: Procedure<ForceNewCluster, Revision> = {
  id: FORCE_NEW_CLUSTER,
  version: 1,
  name: 'system.refound',
  offline: true,
  readOnly: false,
  decode: (reader: BinaryReader) => ({
    member: reader.varint(),
    clusterId: BigInt.asUintN(64, reader.i64()),
    peerAddress: utf8Text(reader.bytes()),
    ...readRevisionStep(reader),
    committed: reader.varint(),
  }),
  run(
    transaction: Transaction,
    { member, clusterId, peerAddress, committed, ...step }: ForceNewCluster,
  ): Revision {
    const tx = transaction as MachineTransaction;
    const { members, meta } = tx.store;
    const own = members.get(member);
    if (own === undefined) return 0;
    const kept = committed || tx.revision;
    recordUndone(tx, kept);
    // A waiter that was served before the revision floor would get a token that is not new.
    for (const { id } of tx.store.queues.ofIncarnations(member, Infinity)) tx.removeWaiter(id);
    closeLocksAbove(tx, kept);
    const others = [...members.keys()].filter((id) => id !== member).sort((a, b) => a - b);
    for (const id of others) forgetMember(tx, id);
    const changes = { learner: false, ...(peerAddress !== '' && { peerAddress }) };
    setMember(tx, own, updatedMember(own.record, changes));
    setCluster(tx, clusterId);
    const revision = steppedRevision(meta.revision, step);
    tx.jumpRevision(revision);
    return revision;
  },
};

/**
 * The lost majority may have issued these tokens too, so a repeated request must not return them.
 * The locks stay closed for their remaining time, because their grants may have been acknowledged.
 */
function closeLocksAbove(tx: MachineTransaction, committed: Revision): void {
  for (const { definition, notes } of tx.store.tables) {
    if (definition.lock === undefined) continue;
    const rows = [...notes.values()].filter(({ note }) => note.token > committed && note.holds > 0);
    for (const name of rows.map(({ key }) => key).sort()) {
      const deadline = tx.get(definition, name)?.deadline ?? 0;
      forceLock(tx, definition, name, Math.max(0, deadline - tx.time));
    }
  }
}

/** Leaves no tombstone, because the new cluster id already keeps that member out. */
export function forgetMember(tx: MachineTransaction, member: MemberId): void {
  const { members, leases } = tx.store;
  const row = members.get(member)!;
  const lease = leases.byId(LeaseKind.Member, BigInt(member));
  if (lease !== undefined) tx.endLease(lease, 'revoked');
  endIncarnation(tx, member);
  members.delete(member);
  row.removed = true;
  tx.touchRow(row);
  tx.undoWith(() => {
    row.removed = false;
    members.set(member, row);
  });
}

export function setCluster(tx: MachineTransaction, clusterId: bigint): void {
  const { meta } = tx.store;
  const former = meta.clusterId;
  meta.clusterId = clusterId;
  tx.undoWith(() => {
    meta.clusterId = former;
  });
}
