import type { ByteString } from '@lockstep/model';
import type { ScoreOrder } from './score-order.ts';

/** The stored data, as far as a request's cost depends on it. */
export interface Sizes {
  /** A collection's elements, or a stream's entries. A string counts by its length. */
  of(key: ByteString): number;
  /** Undefined if the key is no sorted set. */
  scoresOf(key: ByteString): ScoreOrder | undefined;
  /** The keys of the selected database, or of all. */
  keyCount(isOfAll?: boolean): number;
}

/** How much stored data a command goes through. Only the scheduler reads this, and never apply. */
export interface Extent {
  /** What it does with each element. After `moves`, its target has the size of its source. */
  readonly action: 'reads' | 'sorts' | 'writes' | 'moves';
  /** It may stop early, or have little to write. */
  readonly isUpperBound?: boolean;
  /** Its arguments are not validated yet, so it may throw CommandError. */
  elements(sizes: Sizes, argv: readonly ByteString[], keys: readonly ByteString[]): number;
}
