// What the searches of the state and of the journals have in common.
import type { Span } from '@lockstep/journal';
import type { KeyStore } from '@lockstep/replica';
import type { KeyScope, Version } from '@lockstep/state-machine';
import type { MissingMember } from '../api.ts';
import type { Author } from './authors.ts';

/** A page ends once its keys and values have this size. */
export const PAGE_BYTES_MAX = 1024 * 1024;

/** Names a change: its revision, and its place among the changes of that revision. */
export type Place = readonly [revision: number, index: number];
export const newestFirst = (a: Place, b: Place): number => b[0] - a[0] || b[1] - a[1];

export interface Scope extends KeyScope {
  readonly protocol: string;
  /** The id of the tenant that asks. */
  readonly tenant: number | undefined;
}

/** Members send it to each other. */
export interface ChangeQuestion extends Scope {
  /** Only changes after this revision, and from this time on. */
  readonly after: number;
  readonly since: number;
  readonly before: Place;
  readonly limit: number;
  /** Also reads files without the key, to notice a transaction of which only a part is left. */
  readonly isThorough: boolean;
}

export interface Change extends Omit<Version, 'keyspace' | 'time' | 'author'> {
  readonly author: Author;
  /** A journal keeps only the beginning of a long key. */
  readonly isKeyCut?: boolean;
}

export interface ChangePage {
  /** Newest first. */
  readonly changes: readonly Change[];
  readonly gaps: readonly Span[];
  readonly next: Place | undefined;
  readonly missing: readonly MissingMember[];
}

export type SearchChanges = (store: KeyStore, question: ChangeQuestion) => Promise<ChangePage>;
