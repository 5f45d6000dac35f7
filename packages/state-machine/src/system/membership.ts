import {
  type BinaryReader,
  BinaryWriter,
  LeaseKind,
  type MemberId,
  ProcedureFamily,
  SINCE,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import type { AnyProcedure, Procedure, Transaction } from '../contract.ts';
import { MemberRow, newMember, updatedMember } from '../store/member-table.ts';
import { REMOVED_MEMBERS_MAX, RemovedRow } from '../store/removed-table.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { setMember } from './hello.ts';
import { endIncarnation } from './incarnation.ts';
import {
  addRefusal,
  type MembershipRefusal,
  removeRefusal,
  updateRefusal,
} from './membership-rules.ts';

const ADD_MEMBER = ProcedureFamily.System + 6;
const UPDATE_MEMBER = ProcedureFamily.System + 7;
const REMOVE_MEMBER = ProcedureFamily.System + 8;

/** Version 1 changed the records without checks, and only removals were ever written with it. It
 * stays, because a member must be removable while it holds back the feature level. */
const VERSION = 2;
/** Version 3 of adding and updating appends ZooKeeper's server line. */
const WITH_SERVER = 3;

/** Every member reaches the same outcome at apply. */
export type MembershipOutcome =
  | { readonly kind: 'changed'; readonly member: MemberId }
  | { readonly kind: 'refused'; readonly reason: MembershipRefusal };

const refused = (reason: MembershipRefusal): MembershipOutcome => ({ kind: 'refused', reason });
const changed = (member: MemberId): MembershipOutcome => ({ kind: 'changed', member });

/** A member to be added; its id comes from the replicated counter and is in the outcome. */
export interface AddMember {
  /** May be ''. Its first hello replaces it. */
  readonly name: string;
  readonly etcdId: bigint;
  readonly peerAddress: string;
  readonly learner: boolean;
  /** Needs SINCE.observers. A learner that has one is an observer. */
  readonly zookeeperServer?: string;
}

function begin(procedure: number, zookeeperServer: string | undefined): BinaryWriter {
  const version = zookeeperServer === undefined ? VERSION : WITH_SERVER;
  return writeCommandHead(new BinaryWriter(128), procedure, version);
}

const end = (writer: BinaryWriter, zookeeperServer: string | undefined): Uint8Array =>
  (zookeeperServer === undefined ? writer : writer.bytes(utf8Bytes(zookeeperServer))).take();

function withServer<Args>(
  procedure: Procedure<Args, MembershipOutcome>,
): Procedure<Args, MembershipOutcome> {
  return {
    ...procedure,
    version: WITH_SERVER,
    since: SINCE.observers,
    decode: (reader) => ({
      ...procedure.decode(reader),
      zookeeperServer: utf8Text(reader.bytes()),
    }),
  };
}

export function encodeAddMember(member: AddMember): Uint8Array {
  const writer = begin(ADD_MEMBER, member.zookeeperServer);
  writer.bytes(utf8Bytes(member.name)).i64(member.etcdId);
  writer.bytes(utf8Bytes(member.peerAddress)).u8(member.learner ? 1 : 0);
  return end(writer, member.zookeeperServer);
}

const addMember: Procedure<AddMember, MembershipOutcome> = {
  id: ADD_MEMBER,
  version: VERSION,
  name: 'system.add-member',
  since: SINCE.membership,
  readOnly: false,
  decode(reader: BinaryReader): AddMember {
    return {
      name: utf8Text(reader.bytes()),
      etcdId: BigInt.asUintN(64, reader.i64()),
      peerAddress: utf8Text(reader.bytes()),
      learner: reader.u8() === 1,
    };
  },
  run(transaction: Transaction, add: AddMember): MembershipOutcome {
    const tx = transaction as MachineTransaction;
    const { meta, members } = tx.store;
    const refusal = addRefusal(tx.members(), add);
    if (refusal !== undefined) return refused(refusal);
    const id = ++meta.lastMember;
    const { name, etcdId, peerAddress, learner, ...server } = add;
    const record = newMember(id, name, etcdId, peerAddress, learner);
    const row = new MemberRow(updatedMember(record, server));
    members.set(id, row);
    tx.touchRow(row);
    tx.undoWith(() => {
      members.delete(id);
      meta.lastMember--;
    });
    return changed(id);
  },
};

/** A new peer address or role. Omitted fields stay unchanged. */
export interface UpdateMember {
  readonly member: MemberId;
  readonly peerAddress?: string;
  /** False promotes a learner. The proposer must check that it has caught up; apply cannot. */
  readonly learner?: boolean;
  /** As in `AddMember`. */
  readonly zookeeperServer?: string;
}

const KEEP = 2;

export function encodeUpdateMember(update: UpdateMember): Uint8Array {
  const writer = begin(UPDATE_MEMBER, update.zookeeperServer);
  const { member, peerAddress, learner } = update;
  writer.varint(member).u8(learner === undefined ? KEEP : learner ? 1 : 0);
  return end(writer.bytes(utf8Bytes(peerAddress ?? '')), update.zookeeperServer);
}

const updateMember: Procedure<UpdateMember, MembershipOutcome> = {
  id: UPDATE_MEMBER,
  version: VERSION,
  name: 'system.update-member',
  since: SINCE.membership,
  readOnly: false,
  decode(reader: BinaryReader): UpdateMember {
    const member = reader.varint();
    const role = reader.u8();
    const peerAddress = utf8Text(reader.bytes());
    return {
      member,
      ...(role === KEEP ? {} : { learner: role === 1 }),
      ...(peerAddress === '' ? {} : { peerAddress }),
    };
  },
  run(transaction: Transaction, update: UpdateMember): MembershipOutcome {
    const tx = transaction as MachineTransaction;
    const refusal = updateRefusal(tx.members(), update);
    if (refusal !== undefined) return refused(refusal);
    const { member, ...changes } = update;
    const row = tx.store.members.get(member)!;
    setMember(tx, row, updatedMember(row.record, changes));
    return changed(member);
  },
};

export function encodeRemoveMember(member: MemberId): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), REMOVE_MEMBER, VERSION).varint(member).take();
}

/** Ends the member's incarnation and leaves a tombstone. */
const removeMember: Procedure<MemberId, MembershipOutcome> = {
  id: REMOVE_MEMBER,
  version: VERSION,
  name: 'system.remove-member',
  since: SINCE.membership,
  readOnly: false,
  decode: (reader: BinaryReader) => reader.varint(),
  run(transaction: Transaction, member: MemberId): MembershipOutcome {
    const tx = transaction as MachineTransaction;
    const refusal = removeRefusal(tx.members(), member);
    if (refusal !== undefined) return refused(refusal);
    const row = tx.store.members.get(member)!;
    forget(tx, row);
    bury(tx, row);
    return changed(member);
  },
};

/** Version 1 removes a member without checks and leaves no tombstone. */
const removeMember1: Procedure<MemberId, MembershipOutcome> = {
  id: REMOVE_MEMBER,
  version: 1,
  name: 'system.remove-member',
  readOnly: false,
  decode: (reader: BinaryReader) => reader.varint(),
  run(transaction: Transaction, member: MemberId): MembershipOutcome {
    const tx = transaction as MachineTransaction;
    const row = tx.store.members.get(member);
    if (row === undefined) return refused('unknown-member');
    forget(tx, row);
    return changed(member);
  },
};

function forget(tx: MachineTransaction, row: MemberRow): void {
  const { members, leases } = tx.store;
  const { id } = row;
  const lease = leases.byId(LeaseKind.Member, BigInt(id));
  if (lease !== undefined) tx.endLease(lease, 'revoked');
  endIncarnation(tx, id);
  members.delete(id);
  row.removed = true;
  tx.touchRow(row);
  tx.undoWith(() => {
    row.removed = false;
    members.set(id, row);
  });
}

/** Adds a tombstone, and drops the oldest one above the limit. */
function bury(tx: MachineTransaction, { record }: MemberRow): void {
  const { removed } = tx.store;
  const { id, name, etcdId, peerAddress, dataDirectory } = record;
  const tombstone = new RemovedRow({ id, name, etcdId, peerAddress, dataDirectory });
  removed.set(id, tombstone);
  tx.touchRow(tombstone);
  tx.undoWith(() => void removed.delete(id));
  if (removed.size <= REMOVED_MEMBERS_MAX) return;
  const oldest = removed.get(Math.min(...removed.keys()))!;
  removed.delete(oldest.id);
  oldest.removed = true;
  tx.touchRow(oldest);
  tx.undoWith(() => {
    oldest.removed = false;
    removed.set(oldest.id, oldest);
  });
}

export const MEMBERSHIP_PROCEDURES: readonly AnyProcedure[] = [
  addMember,
  withServer(addMember),
  updateMember,
  withServer(updateMember),
  removeMember1,
  removeMember,
];
