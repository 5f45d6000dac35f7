// What a change of an existing record does to the holds in it. A keyspace has one of two styles.
// If it defines `lock`, a record's value names its holders, and its deadline ends them. Otherwise
// the holder is the lease that the record is attached to.
import type { ByteString, CommandSession } from '@lockstep/model';
import type { AnyKeyspace, ChangeEvent, LiveRecord } from '../../contract.ts';
import { holderOf, membersOf } from './marks.ts';

type HoldChange =
  | { readonly kind: 'keeps-hold' | 'changes-value' | 'may-end-unknown-holds' }
  | { readonly kind: 'ends-hold'; readonly holder: ByteString }
  | {
      readonly kind: 'changes-members';
      readonly members: readonly ByteString[];
      readonly mayEndHolds: boolean;
      /** The record is deleted, or has a new token. */
      readonly endsAll: boolean;
    };

const endOf = ({ deadline }: LiveRecord): number => deadline || Number.POSITIVE_INFINITY;

/** `session` is that of the command. */
export function holdChangeOf(
  event: ChangeEvent,
  previous: LiveRecord,
  session: CommandSession | undefined,
): HoldChange {
  const { keyspace, record, previousNote } = event;
  const members = membersOf(keyspace, previous, previousNote);
  if (members !== undefined) return ofMembers(members, previous, record);
  const holder = holderOf(keyspace, previous, previousNote);
  return keyspace.lock === undefined
    ? ofLeased(holder, previous, record, session)
    : ofOwned(keyspace.lock, holder, previous, record);
}

function ofMembers(
  members: readonly ByteString[],
  previous: LiveRecord,
  record: LiveRecord | undefined,
): HoldChange {
  const endsAll = record?.token !== previous.token;
  // Several holders share one deadline, which their library keeps long enough for each.
  const staysShared = members.length > 1 && !endsAll;
  return {
    kind: 'changes-members',
    members,
    mayEndHolds: previous.deadline !== 0 && !staysShared,
    endsAll,
  };
}

function ofOwned(
  lock: NonNullable<AnyKeyspace['lock']>,
  holder: ByteString | undefined,
  previous: LiveRecord,
  record: LiveRecord | undefined,
): HoldChange {
  if (holder === undefined) {
    // A large collection's record does not name its holders.
    const mayHaveHolders = lock.ownerOf(previous.value) === undefined && previous.deadline !== 0;
    return { kind: mayHaveHolders ? 'may-end-unknown-holds' : 'changes-value' };
  }
  const isKept = record !== undefined && lock.ownerOf(record.value) === holder;
  return isKept && endOf(record) >= endOf(previous)
    ? { kind: 'keeps-hold' }
    : { kind: 'ends-hold', holder };
}

function ofLeased(
  holder: ByteString | undefined,
  previous: LiveRecord,
  record: LiveRecord | undefined,
  session: CommandSession | undefined,
): HoldChange {
  // A key that clients put again and again is a value, whichever lease each gives it.
  const isKept = record !== undefined && (record.lease === previous.lease || previous.version > 1);
  // A session's epoch already orders its own commands.
  const isValue = holder === undefined || isKept || previous.lease === session?.lease;
  return isValue ? { kind: 'changes-value' } : { kind: 'ends-hold', holder };
}
