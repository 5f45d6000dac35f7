import {
  type BinaryReader,
  BinaryWriter,
  type MemberId,
  ProcedureFamily,
  type Revision,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import type { Bootstrap, Procedure, Transaction } from '../contract.ts';
import { initialMember, MemberRow } from '../store/member-table.ts';
import { BACKUP_EXPECTED_OPTION } from '../store/option-table.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { forgetMember, setCluster } from './force-new-cluster.ts';
import {
  type RevisionStep,
  readRevisionStep,
  steppedRevision,
  writeRevisionStep,
} from './revision-floor.ts';
import { recordUndone } from './undone.ts';

const RESTORED = ProcedureFamily.System + 33;
const KEEPS_LEASES = 1;
const KEEPS_HISTORY = 2;

/** The new cluster that starts from a backup. */
export type RestoredCluster = Pick<Bootstrap, 'clusterId' | 'members'> &
  RevisionStep & {
    /** Clients may go on renewing the leases, as after a migration from etcd. */
    readonly keepsLeases?: boolean;
    /** Watchers that are not ahead of the state may resume, as after a restart. */
    readonly keepsHistory?: boolean;
  };

/**
 * Turns a backup's state into that of a new cluster, whose member ids were never used before. Never
 * proposed: each new member applies it to the backup, outside the log.
 */
export function encodeRestored({
  clusterId,
  members,
  keepsLeases,
  keepsHistory,
  ...step
}: RestoredCluster): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(256), RESTORED, 1);
  writer.i64(clusterId).varint(members.length);
  for (const { id, name, etcdId, peerAddress, observer } of members) {
    writer.varint(id).bytes(utf8Bytes(name)).i64(etcdId).bytes(utf8Bytes(peerAddress));
    writer.u8(observer ? 1 : 0);
  }
  return writeRevisionStep(writer, step)
    .u8((keepsLeases ? KEEPS_LEASES : 0) | (keepsHistory ? KEEPS_HISTORY : 0))
    .take();
}

/**
 * Result: the new cluster's first revision, unless it commits a higher floor first. Earlier history
 * is compacted, so that a watcher that is ahead of the backup gets an error instead of silently
 * missing the lost changes. With `keepsHistory`, the record of undone revisions alone does that.
 */
export const restoredProcedure: Procedure<RestoredCluster, Revision> = {
  id: RESTORED,
  version: 1,
  name: 'system.restored',
  offline: true,
  readOnly: false,
  decode(reader: BinaryReader): RestoredCluster {
    const clusterId = BigInt.asUintN(64, reader.i64());
    const members = Array.from({ length: reader.varint() }, () => ({
      id: reader.varint() as MemberId,
      name: utf8Text(reader.bytes()),
      etcdId: BigInt.asUintN(64, reader.i64()),
      peerAddress: utf8Text(reader.bytes()),
      observer: reader.u8() === 1,
    }));
    const step = readRevisionStep(reader);
    const kept = reader.u8();
    const keepsLeases = (kept & KEEPS_LEASES) !== 0;
    return { clusterId, members, ...step, keepsLeases, keepsHistory: (kept & KEEPS_HISTORY) !== 0 };
  },
  run(
    transaction: Transaction,
    { clusterId, members, keepsLeases, keepsHistory, ...step }: RestoredCluster,
  ): Revision {
    const tx = transaction as MachineTransaction;
    const { store } = tx;
    recordUndone(tx, tx.revision, keepsLeases);
    const former = [...store.members.keys()].sort((a, b) => a - b);
    for (const id of former) forgetMember(tx, id);
    for (const member of members) {
      const row = new MemberRow(initialMember(member));
      store.members.set(row.id, row);
      store.meta.lastMember = Math.max(store.meta.lastMember, row.id);
      tx.touchRow(row);
    }
    setCluster(tx, clusterId);
    // A rehearsal of a restore runs without a backup, and must still pass `doctor`.
    if (tx.option(BACKUP_EXPECTED_OPTION)) tx.setOption(BACKUP_EXPECTED_OPTION, false);
    const revision = steppedRevision(store.meta.revision, step);
    tx.jumpRevision(revision);
    for (const { definition, history } of store.tables) {
      if (history !== undefined && !keepsHistory) tx.compact(definition, revision);
      if (definition.leftByRestore) tx.clear(definition);
    }
    return revision;
  },
};
