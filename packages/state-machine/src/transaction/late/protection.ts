import type { ByteString } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '../../contract.ts';
import {
  ABSENCE,
  ALL_MEMBERS,
  changedKeyOf,
  holderOf,
  keyHash,
  type MemberMark,
  markOf,
  memberHash,
  membersOf,
  timedKeys,
} from './marks.ts';

/** A change of more members counts as a change of all, so that it displaces no other changes. */
const MEMBERS_MAX = 16;

export const HoldChange = { Granted: 0, Confirmed: 1, Released: 2, Expired: 3 } as const;
export type HoldChange = (typeof HoldChange)[keyof typeof HoldChange];

/** Gets hashes. A hold is reported under its key, and under its key and holder. */
export interface Protector {
  value(hash: number): void;
  hold(hash: number, change: HoldChange, keyHash?: number): void;
}

/** Reports the values and holds that a transaction has just changed. */
export function protect(state: StateReader, applied: AppliedTransaction, to: Protector): void {
  let timed: ReadonlySet<ByteString> | undefined;
  for (const event of applied.events) {
    if (event.kind === 'change') protectRecord(state, applied, event, to);
    if (event.kind === 'clear' && !event.keyspace.unnumbered) to.value(event.keyspace.id);
    const marked = markOf(event);
    if (marked === undefined) continue;
    const { keyspace, key } = marked;
    const hash = keyHash(keyspace, key);
    if ('names' in marked) {
      if (marked.areHolds === 'if-timed') timed ??= timedKeys(applied.events);
      protectMembers(
        hash,
        marked,
        marked.areHolds === 'if-timed' ? timed!.has(key) : marked.areHolds,
        to,
      );
      continue;
    }
    to.value(hash);
    const record = state.get(keyspace, key);
    const holder = holderOf(keyspace, record, state.lockNote(keyspace, key));
    if (holder !== undefined) protectHold(hash, holder, HoldChange.Confirmed, to);
    if (record !== undefined) continue;
    to.hold(hash, HoldChange.Released);
    if (keyspace.lock === undefined) to.hold(memberHash(hash, ABSENCE), HoldChange.Confirmed);
  }
}

function protectRecord(
  state: StateReader,
  { origin, session }: AppliedTransaction,
  event: ChangeEvent,
  to: Protector,
): void {
  const hash = changedKeyOf(event);
  if (hash === undefined) return;
  const { keyspace, key, previous, previousNote, record } = event;
  // No client asked for an expiry, so none relies on the key's absence.
  if (origin !== 0 || record !== undefined) to.value(hash);
  const before = holderOf(keyspace, previous, previousNote);
  const after =
    record && holderOf(keyspace, record, keyspace.lock && state.lockNote(keyspace, key));
  const end = origin === 0 ? HoldChange.Expired : HoldChange.Released;
  if (before !== undefined && before !== after) protectHold(hash, before, end, to);
  else if (record === undefined && previous!.deadline !== 0) {
    for (const name of membersOf(keyspace, previous!, previousNote) ?? [])
      protectHold(hash, name, end, to);
  }
  // A session's own release is never refused, so its new holds need no benefit of the doubt.
  const isNew = before !== after && session === undefined;
  if (after !== undefined)
    protectHold(hash, after, isNew ? HoldChange.Granted : HoldChange.Confirmed, to);
}

function protectMembers(
  hash: number,
  { names, effect, isNew }: MemberMark,
  areHolds: boolean,
  to: Protector,
): void {
  const kept = isNew ? HoldChange.Granted : HoldChange.Confirmed;
  for (const name of names.length > MEMBERS_MAX ? [ALL_MEMBERS] : names) {
    if (effect === 'missed') to.hold(memberHash(hash, name), HoldChange.Released);
    else to.value(memberHash(hash, name));
    if (areHolds) protectHold(hash, name, effect === 'removed' ? HoldChange.Released : kept, to);
  }
}

function protectHold(hash: number, holder: ByteString, change: HoldChange, to: Protector): void {
  to.hold(hash, change);
  to.hold(memberHash(hash, holder), change, hash);
}
