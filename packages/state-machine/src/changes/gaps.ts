// Says for which keys versions were dropped, so that no rollback takes them for unchanged. The list
// is bounded: when it is full, neighbours are merged into their common prefix.
import type { ByteString } from '@lockstep/model';
import { bisect, SINCE } from '@lockstep/model';
import type {
  AnyKeyspace,
  KeyspaceDefinition,
  KeyspaceIndex,
  StateReader,
  Transaction,
} from '../contract.ts';
import { u16Key } from '../records/checkpoint-rows.ts';
import type { Moment } from './periods.ts';
import { KEY_END, type KeyScope, overlaps, type StoredScope, sharedLength } from './scope.ts';
import { PATH_BYTES_MAX } from './versions.ts';

const GAPS_MAX = 256;

/** The whole key of the gap that the retention leaves. It concerns all keys. */
const AGED = 'a';
/** These begin a key. The keyspace and a prefix follow. */
export const Cause = { Crowded: 'c', Erased: 'e' } as const;
type Cause = (typeof Cause)[keyof typeof Cause];

class GapIndex implements KeyspaceIndex<Moment> {
  /** Sorted. None begins with another. */
  readonly keys: ByteString[] = [];

  changed(key: ByteString, before: unknown, after: unknown): void {
    if (before === undefined) this.keys.splice(this.above(key), 0, key);
    else if (after === undefined) this.keys.splice(this.above(key) - 1, 1);
  }

  above(key: ByteString): number {
    return bisect(0, this.keys.length, (at) => this.keys[at]! <= key);
  }
}

/** A value is the moment up to which versions may be missing. */
export const GAPS: KeyspaceDefinition<Moment> = {
  id: 0x0701,
  name: 'changes/gaps',
  since: SINCE.storedChanges,
  unnumbered: true,
  isUncounted: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer, { revision, at }) => void writer.varint(revision).f64(at),
    decode: (reader) => ({ revision: reader.varint(), at: reader.f64() }),
    sizeBytes: () => 16,
  },
  index: () => new GapIndex(),
};

const indexOf = (state: StateReader): GapIndex => state.index(GAPS);

/** A leader's clock can go back, so the higher revision need not have the later time. */
const later = (a: Moment, b: Moment = a): Moment => ({
  revision: Math.max(a.revision, b.revision),
  at: Math.max(a.at, b.at),
});

/** Puts one gap in place of all that begin with its key. */
function cover(tx: Transaction, key: ByteString, until: Moment): void {
  const index = indexOf(tx);
  let latest = later(until, tx.get(GAPS, key)?.value);
  const at = index.above(key);
  while (index.keys[at]?.startsWith(key))
    latest = later(latest, tx.delete(GAPS, index.keys[at]!)!.value);
  tx.put(GAPS, key, latest);
}

export function noteGap(tx: Transaction, cause: Cause, scope: StoredScope, until: Moment): void {
  const prefix = (scope.isPrefix ? scope.name : scope.name + KEY_END).slice(0, PATH_BYTES_MAX);
  const key = [cause, u16Key(scope.keyspace), prefix].join('');
  const index = indexOf(tx);
  const { keys } = index;
  const wider = keys[index.above(key) - 1];
  cover(tx, wider !== undefined && key.startsWith(wider) ? wider : key, until);
  if (keys.length <= GAPS_MAX) return;
  let longest = '';
  for (let at = 1; at < keys.length; at++) {
    const length = sharedLength(keys[at - 1]!, keys[at]!);
    if (length > longest.length) longest = keys[at]!.slice(0, length);
  }
  cover(tx, longest, { revision: 0, at: 0 });
}

/** All versions up to `until` have passed the retention. That includes the older gaps. */
export function noteAged(tx: Transaction, until: Moment): void {
  cover(tx, AGED, until);
  for (const key of indexOf(tx).keys.filter((one) => one.startsWith(Cause.Crowded))) {
    const { revision, at } = tx.get(GAPS, key)!.value;
    if (revision <= until.revision && at <= until.at) tx.delete(GAPS, key);
  }
}

export const agedUntil = (state: StateReader): Moment | undefined => state.get(GAPS, AGED)?.value;

/** The end of the newest gap with that cause that may concern a key in the scope. */
export function gapUntil(
  state: StateReader,
  cause: Cause,
  keyspace: AnyKeyspace,
  scope: KeyScope,
): Moment | undefined {
  const head = cause + u16Key(keyspace.id);
  let latest: Moment | undefined;
  for (const key of indexOf(state).keys) {
    if (key.startsWith(head) && overlaps(keyspace, scope, key.slice(head.length)))
      latest = later(state.get(GAPS, key)!.value, latest);
  }
  return latest;
}
