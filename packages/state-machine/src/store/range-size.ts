import type { ByteString } from '@lockstep/model';
import type { AnyKeyspace, StateReader } from '../contract.ts';

/** Counting this many keys takes a fraction of a millisecond. */
const COUNTED_MAX = 8192;

/**
 * At least the number of keys in a range, for an estimate of a request's cost. A range that is too
 * large to count is taken for the whole keyspace.
 */
export function keysAtMost(
  state: StateReader,
  keyspace: AnyKeyspace,
  from: ByteString,
  to: ByteString | undefined,
): number {
  if (to !== undefined && to <= from) return 0;
  let count = 0;
  state.range(keyspace, from, to, () => ++count < COUNTED_MAX);
  return count < COUNTED_MAX ? count : state.size(keyspace);
}
