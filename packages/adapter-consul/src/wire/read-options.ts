import type { Query } from './call.ts';
import { millisecondsOf, parseDuration } from './duration.ts';
import { RequestError } from './errors.ts';
import { parseUint64, toIndex } from './numbers.ts';

const WAIT_MS_DEFAULT = 300_000;
const WAIT_MS_MAX = 600_000;

export interface ReadOptions {
  readonly consistency: 'stale' | 'default' | 'consistent';
  /** The read waits for a change after this index. 0: it does not wait. */
  readonly index: number;
  readonly waitMs: number;
}

/** Throws RequestError. */
export function readOptionsOf(query: Query): ReadOptions {
  const weaker = query.has('consistent') && ['stale', 'cached'].find((name) => query.has(name));
  if (weaker) {
    const text = `Cannot specify ?${weaker} with ?consistent, conflicting semantics.`;
    throw new RequestError(400, text);
  }
  const [waitText, indexText] = [query.get('wait'), query.get('index')];
  const wait = waitText ? parseDuration(waitText) : 0n;
  if (wait === undefined) throw new RequestError(400, 'Invalid wait time');
  const index = indexText ? parseUint64(indexText) : 0n;
  if (index === undefined) throw new RequestError(400, 'Invalid index');
  return {
    consistency: query.has('stale') ? 'stale' : query.has('consistent') ? 'consistent' : 'default',
    index: toIndex(index),
    waitMs: wait > 0n ? Math.min(millisecondsOf(wait), WAIT_MS_MAX) : WAIT_MS_DEFAULT,
  };
}
