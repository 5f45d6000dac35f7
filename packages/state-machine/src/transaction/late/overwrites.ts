// A late command that only overwrites values leaves no hole if newer commands have overwritten them
// all. If a job sends `SET status a`, `RPUSH results x` and exits, and another worker's
// `SET status b` comes first, then skipping the job's `SET` equals applying both in their order.
//
// That no longer holds once a later command builds on the skipped one: `DEL list`, `RPUSH list x`
// would append to the newer list. So a skip is remembered too, and such a command is undone.
//
// Both facts are hashes, which the leader lists like any other recent change.
import type { ByteString, MemberId } from '@lockstep/model';
import type { AnyKeyspace, StateEvent, Transaction } from '../../contract.ts';
import { changedKeyOf, keyHash, markOf, memberHash } from './marks.ts';

const OVERWRITES = 'late-overwrites';

type IsListed = (hash: number) => boolean;

const overwriteOf = (value: number): number => memberHash(value, '\0overwritten');
const skipOf = (overwrite: number, origin: MemberId): number =>
  memberHash(overwrite, `\0skipped by ${origin}`);

/**
 * The transaction sets or deletes this key, or these members of it, whatever was there. It must do
 * nothing else than what it marks in this way.
 */
export function markOverwrite(
  tx: Transaction,
  keyspace: AnyKeyspace,
  key: ByteString,
  names?: readonly ByteString[],
): void {
  const hash = keyHash(keyspace, key);
  const values = names?.map((name) => memberHash(hash, name)) ?? [hash];
  tx.emit(OVERWRITES, values.map(overwriteOf), true);
}

export function markSkipped(
  tx: Transaction,
  origin: MemberId,
  overwrites: readonly number[],
): void {
  tx.emit(
    OVERWRITES,
    overwrites.map((overwrite) => skipOf(overwrite, origin)),
    true,
  );
}

/** The hashes of either mark. */
export const overwritesOf = (event: StateEvent): readonly number[] | undefined =>
  event.kind === 'adapter' && event.protocol === OVERWRITES
    ? (event.payload as number[])
    : undefined;

/** A command's overwrites, if newer ones have replaced them all. */
export function replacedOverwrites(
  events: readonly StateEvent[],
  isListed: IsListed,
): readonly number[] | undefined {
  const overwrites = events.flatMap((event) => overwritesOf(event) ?? []);
  return overwrites.length > 0 && overwrites.every(isListed) ? overwrites : undefined;
}

/** Whether the event changes a newer value, in whose favour a command of its origin was skipped. */
export function buildsOnSkipped(event: StateEvent, origin: MemberId, isListed: IsListed): boolean {
  return valuesOf(event)
    .map(overwriteOf)
    .some((overwrite) => isListed(overwrite) && isListed(skipOf(overwrite, origin)));
}

function valuesOf(event: StateEvent): readonly number[] {
  const marked = markOf(event);
  if (marked !== undefined && 'names' in marked) {
    const hash = keyHash(marked.keyspace, marked.key);
    return [hash, ...marked.names.map((name) => memberHash(hash, name))];
  }
  const hash = changedKeyOf(event);
  return hash === undefined ? [] : [hash];
}
