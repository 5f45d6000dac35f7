import { type Cursor, hashOf, holdIdOf, type JournalRecord } from '@lockstep/journal';

/**
 * Names a hold without its texts. All members order candidates alike, so one is also a cursor.
 * `rank` is the revision of the hold's end, or else of its grant. Without it, the token decides.
 */
export type Candidate = readonly [
  token: number,
  lockHash: number,
  ownerHash: number,
  rank?: number,
];

export const candidateOf = ({ token, key, owner, valueUse }: JournalRecord): Candidate => [
  token,
  hashOf(key),
  valueUse ? 0 : hashOf(owner),
];
export const candidateAt = (cursor: Cursor): Candidate => [
  cursor.token,
  cursor.hash,
  cursor.valueUse ? 0 : cursor.ownerHash,
];

export const rankOf = (one: Candidate): number => one[3] ?? one[0];

/** The candidate with the rank that its grant or end gives it, if pages go by time. */
export function rankedBy(
  { rankedUntil, since }: { readonly rankedUntil?: number | undefined; readonly since: number },
  one: Candidate,
  { position, at }: Pick<JournalRecord, 'position' | 'at'>,
): Candidate {
  const rank = Math.floor(position);
  // A search need not reach an earlier grant. It knows such a present holder only by its token.
  return rank > (rankedUntil ?? -1) || at < since ? one : [one[0], one[1], one[2], rank];
}

export const idOf = ([token, lock, owner]: Candidate): number =>
  holdIdOf(lock ^ (Math.imul(owner, 0x9e3779b1) >>> 2), token);

export const newestFirst = (a: Candidate, b: Candidate): number =>
  rankOf(b) - rankOf(a) || b[0] - a[0] || b[1] - a[1] || b[2] - a[2];

export const isBefore = (one: Candidate, bound: Candidate | undefined): boolean =>
  bound === undefined || newestFirst(one, bound) > 0;
