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
  timedKeys,
} from './marks.ts';
import { overwritesOf } from './overwrites.ts';

/** A change of more members counts as a change of all, so that it displaces no other changes. */
const MEMBERS_MAX = 16;

/** Gets hashes. A hold is reported under its key, and under its key and holder. */
export interface Protector {
  value(hash: number): void;
  /** A hold was granted, or else confirmed. */
  hold(hash: number, isGrant: boolean): void;
  /** See overwrites.ts. */
  overwrite(hash: number): void;
}

/** Reports the values and holds that a transaction has just changed. */
export function protect(state: StateReader, applied: AppliedTransaction, to: Protector): void {
  let timed: ReadonlySet<ByteString> | undefined;
  for (const event of applied.events) {
    if (event.kind === 'change') protectRecord(state, applied, event, to);
    if (event.kind === 'clear' && !event.keyspace.unnumbered) to.value(event.keyspace.id);
    const overwrites = overwritesOf(event);
    if (overwrites !== undefined) for (const hash of overwrites) to.overwrite(hash);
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
    if (holder !== undefined) protectHold(hash, holder, false, to);
    if (record === undefined && !keyspace.lock) to.hold(memberHash(hash, ABSENCE), false);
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
  const holder =
    record && holderOf(keyspace, record, keyspace.lock && state.lockNote(keyspace, key));
  if (holder === undefined) return;
  const isNew = holder !== holderOf(keyspace, previous, previousNote);
  protectHold(hash, holder, isNew && session === undefined, to);
}

function protectMembers(
  hash: number,
  { names, effect, isNew = false }: MemberMark,
  areHolds: boolean,
  to: Protector,
): void {
  for (const name of names.length > MEMBERS_MAX ? [ALL_MEMBERS] : names) {
    to.value(memberHash(hash, name));
    if (areHolds && effect !== 'removed') protectHold(hash, name, isNew, to);
  }
}

function protectHold(hash: number, holder: ByteString, isGrant: boolean, to: Protector): void {
  to.hold(hash, isGrant);
  to.hold(memberHash(hash, holder), isGrant);
}
