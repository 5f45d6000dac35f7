import { type Cursor, hashOf, holdIdOf, type JournalRecord } from '@lockstep/journal/internal';

/** Names a hold without its texts. All members order candidates alike, so one is also a cursor. */
export type Candidate = readonly [token: number, lockHash: number, ownerHash: number];

export const candidateOf = ({ token, key, owner }: JournalRecord): Candidate => [
  token,
  hashOf(key),
  hashOf(owner),
];
export const candidateAt = ({ token, hash, ownerHash }: Cursor): Candidate => [
  token,
  hash,
  ownerHash,
];

export const idOf = ([token, lock, owner]: Candidate): number =>
  holdIdOf(lock ^ (Math.imul(owner, 0x9e3779b1) >>> 2), token);

export const newestFirst = (a: Candidate, b: Candidate): number =>
  b[0] - a[0] || b[1] - a[1] || b[2] - a[2];

export const isBefore = (one: Candidate, bound: Candidate | undefined): boolean =>
  bound === undefined || newestFirst(one, bound) > 0;
