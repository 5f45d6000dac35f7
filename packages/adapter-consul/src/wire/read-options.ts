import { millisecondsOf, parseGoDuration } from '@lockstep/model';
import type { Query } from './call.ts';
import { RequestError } from './errors.ts';
import { quoted, textOf } from './json.ts';
import { parseUint64, toIndex } from './numbers.ts';

const WAIT_MS_DEFAULT = 300_000;
const WAIT_MS_MAX = 600_000;

export interface ReadOptions {
  readonly consistency: 'stale' | 'default' | 'consistent';
  /** A stale read fails once the member has been out of contact for longer. Default: never. */
  readonly maxStaleMs?: number | undefined;
  /** The read waits for a change after this index. 0: it does not wait. */
  readonly index: number;
  readonly waitMs: number;
}

/** Throws RequestError. */
export function readOptionsOf(query: Query): ReadOptions {
  const maxStale = durationOf(query.get('max_stale'));
  if (maxStale === undefined) {
    throw new RequestError(400, `Invalid max_stale value ${quoted(query.get('max_stale')!)}`);
  }
  const isStale = query.has('stale') || maxStale > 0n;
  if (query.has('consistent') && (isStale || query.has('cached'))) {
    const weaker = isStale ? 'stale' : 'cached';
    throw new RequestError(
      400,
      `Cannot specify ?${weaker} with ?consistent, conflicting semantics.`,
    );
  }
  const wait = durationOf(query.get('wait'));
  if (wait === undefined) throw new RequestError(400, 'Invalid wait time');
  const indexText = query.get('index');
  const index = indexText ? parseUint64(indexText) : 0n;
  if (index === undefined) throw new RequestError(400, 'Invalid index');
  return {
    consistency: isStale ? 'stale' : query.has('consistent') ? 'consistent' : 'default',
    maxStaleMs: maxStale > 0n ? millisecondsOf(maxStale) : undefined,
    index: toIndex(index),
    waitMs: wait > 0n ? Math.min(millisecondsOf(wait), WAIT_MS_MAX) : WAIT_MS_DEFAULT,
  };
}

const durationOf = (bytes: string | undefined): bigint | undefined =>
  bytes ? parseGoDuration(textOf(bytes)) : 0n;
