// What a transaction protects from late commands, beyond its changes of records. The leader lists
// these hashes in entries, so the state keeps nothing. See docs/internals/late-requests.md.
import type { ByteString } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, LockNote, StateEvent, Transaction } from '../../contract.ts';

const MARK = 'late-mark';
/** Stands for all members of a collection. */
export const ALL_MEMBERS = '\0all';
/** Stands for a delete that found no key. */
export const ABSENCE = '\0absent';

interface KeyMark {
  readonly keyspace: AnyKeyspace;
  readonly key: ByteString;
  readonly effect: 'confirmed' | 'noted';
}

/** A change of some members of a collection, or of some holders of a lock. */
export interface MemberMark extends Omit<KeyMark, 'effect'> {
  readonly names: readonly ByteString[];
  /** `adjusted` builds on the former value. */
  readonly effect: 'put' | 'adjusted' | 'removed';
  readonly isNew?: boolean;
  /** `if-timed`: they are holds if the transaction also sets the key's deadline. */
  readonly areHolds: boolean | 'if-timed';
}

/** FNV-1a. It is stored in entries. A collision only refuses a late command needlessly. */
function fold(seed: number, text: ByteString): number {
  let hash = Math.imul(0x811c9dc5 ^ seed, 0x01000193);
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

export const keyHash = ({ id }: AnyKeyspace, key: ByteString): number => fold(id, key);
export const memberHash: (keyHash: number, name: ByteString) => number = fold;

export function mark(tx: Transaction, what: KeyMark | MemberMark): void {
  tx.emit(MARK, what, true);
}

export const markOf = (event: StateEvent): KeyMark | MemberMark | undefined =>
  event.kind === 'adapter' && event.protocol === MARK
    ? (event.payload as KeyMark | MemberMark)
    : undefined;

/** The client now relies on this key as it is, so it is protected as if it had been changed. */
export function confirmKey(tx: Transaction, keyspace: AnyKeyspace, key: ByteString): void {
  mark(tx, { keyspace, key, effect: 'confirmed' });
}

/** The hash of the key that an event has changed. A clear has its keyspace's id. */
export function changedKeyOf(event: StateEvent): number | undefined {
  if (event.kind === 'change') {
    const { keyspace, key, previous, record } = event;
    const conflicts = keyspace.conflicts?.(previous?.value, record?.value) ?? !keyspace.unnumbered;
    return conflicts ? keyHash(keyspace, key) : undefined;
  }
  if (event.kind === 'clear') return event.keyspace.unnumbered ? undefined : event.keyspace.id;
  const marked = markOf(event);
  return marked?.effect === 'noted' ? keyHash(marked.keyspace, marked.key) : undefined;
}

/** The holder's name or lease, if the whole record is one hold. */
export function holderOf(
  { lock }: AnyKeyspace,
  record: LiveRecord | undefined,
  note: LockNote | undefined,
): ByteString | undefined {
  if (record === undefined || note?.sharers !== undefined) return undefined;
  if (lock === undefined) return record.lease === 0 ? undefined : `${record.lease}`;
  const { value } = record;
  return note !== undefined || lock.isClaimed?.(value) ? lock.ownerOf(value) : undefined;
}

/** The holders of a shared lock, or the members that a collection's record contains. */
export function membersOf(
  { lock }: AnyKeyspace,
  record: LiveRecord,
  note: LockNote | undefined,
): readonly ByteString[] | undefined {
  return note?.sharers?.map(({ owner }) => owner) ?? lock?.membersOf?.(record.value);
}

/** The keys that these events give a new deadline. */
export function timedKeys(events: readonly StateEvent[]): ReadonlySet<ByteString> {
  const keys = new Set<ByteString>();
  for (const event of events) {
    if (event.kind !== 'change' || !event.record?.deadline) continue;
    if (event.record.deadline !== event.previous?.deadline) keys.add(event.key);
  }
  return keys;
}
