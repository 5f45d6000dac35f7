// What a transaction has done to the tracked keys. All members must find the same, in one order.
import { type ByteString, EMPTY_BYTES, equalBytes, NameMap, SINCE } from '@lockstep/model';
import type { Setting } from '../contract/setting.ts';
import type {
  AnyKeyspace,
  ChangeEvent,
  SettingReader,
  StateEvent,
  StateReader,
} from '../contract.ts';
import { isUnder, sharedLength } from './scope.ts';
import { encodeSides } from './sides.ts';
import { PREFIX_BYTES_MAX, trackedOf } from './tracked.ts';

/** Bounds the work in apply, and stays below what the journal buffers. */
const TRANSACTION_BYTES_MAX = 6 * 1024 * 1024;
const RECORD_COST = 500;

export type TrackedKeyspaces = ReadonlyMap<
  AnyKeyspace,
  { readonly reader: SettingReader; readonly prefixes: readonly ByteString[] }
>;

export interface Difference {
  readonly keyspace: AnyKeyspace;
  /** Without sides, it is the prefix of all keys that may have changed. */
  readonly key: ByteString;
  /** Undefined for a flush, or for a transaction that changed too much. */
  readonly sides: ByteString | undefined;
}

/** Those of the keyspaces that have a tracked prefix. */
export function trackedKeyspaces(
  state: StateReader,
  readers: Iterable<readonly [AnyKeyspace, SettingReader]>,
): TrackedKeyspaces {
  const all = trackedOf(state);
  return new Map(
    [...readers].flatMap(([keyspace, reader]) => {
      const prefixes = all.flatMap((one) => (one.keyspace === keyspace.id ? one.prefix : []));
      return prefixes.length === 0 ? [] : [[keyspace, { reader, prefixes }] as const];
    }),
  );
}

/** Call it just after the transaction. */
export function differencesOf(
  state: StateReader,
  tracked: TrackedKeyspaces,
  events: readonly StateEvent[],
): Difference[] {
  const differences: Difference[] = [];
  let touched: Map<AnyKeyspace, NameMap<ChangeEvent>> | undefined;
  for (const event of events) {
    if (event.kind !== 'change' && event.kind !== 'clear') continue;
    const { keyspace } = event;
    const { reader, prefixes } = tracked.get(keyspace) ?? {};
    if (reader === undefined) continue;
    if (event.kind === 'clear') {
      differences.push({ keyspace, key: '', sides: undefined });
      continue;
    }
    const key = reader.keyOf?.(event.key) ?? event.key;
    if (key === '' || !prefixes!.some((prefix) => isUnder(keyspace, prefix, key))) continue;
    touched ??= new Map();
    const first = touched.get(keyspace) ?? new NameMap<ChangeEvent>();
    touched.set(keyspace, first);
    if (!first.has(event.key)) first.set(event.key, event);
  }
  for (const [keyspace, first] of touched ?? []) {
    const bytesMax = TRANSACTION_BYTES_MAX / touched!.size;
    for (const one of compare(state, keyspace, tracked.get(keyspace)!.reader, first, bytesMax))
      differences.push(one);
  }
  return differences;
}

/** `first` has each record's first event. */
function compare(
  state: StateReader,
  keyspace: AnyKeyspace,
  reader: SettingReader,
  first: NameMap<ChangeEvent>,
  bytesMax: number,
): Difference[] {
  const differences: Difference[] = [];
  // Below this level, members of the release before must find the same, and be able to read it.
  const isDetailed = state.featureLevel >= SINCE.storedChanges;
  let bytes = 0;
  const present = (key: ByteString) => state.get(keyspace, key);
  const former = (key: ByteString) => (first.has(key) ? first.get(key)!.previous : present(key));
  const keys = [...first.values()].map(({ key }) => reader.keyOf?.(key) ?? key).sort();
  for (const [at, key] of keys.entries()) {
    if (key === keys[at - 1]) continue;
    const pair = [former, present].map((get) => reader.read(get, key, state));
    const [before, after] = pair;
    // Keys with a lease are locks or sessions.
    if (before?.isLeased !== false && after?.isLeased !== false) continue;
    const isSame =
      before?.modRevision === after?.modRevision && before?.isLeased === after?.isLeased;
    if (isSame && (!isDetailed || hasSameAccess(before, after))) continue;
    if (state.featureLevel >= SINCE.unchangedWrites && isRewrite(before, after)) continue;
    const sides = encodeSides(isDetailed ? pair : pair.map((one) => one && { ...one, counter: 0 }));
    bytes += RECORD_COST + key.length + sides.length;
    if (bytes > bytesMax) {
      const length = Math.min(PREFIX_BYTES_MAX, sharedLength(keys[0]!, keys.at(-1)!));
      return [{ keyspace, key: key.slice(0, length), sides: undefined }];
    }
    differences.push({ keyspace, key, sides });
  }
  return differences;
}

/** Sync jobs write all their settings at each run. Such versions would evict the real changes. */
function isRewrite(before: Setting | undefined, after: Setting | undefined): boolean {
  if (before?.value === undefined || after?.value === undefined) return false;
  return (
    before.form === after.form &&
    before.isLeased === after.isLeased &&
    (before.counter ?? 0) <= (after.counter ?? 0) &&
    hasSameAccess(before, after) &&
    equalBytes(before.value, after.value)
  );
}

type Access = Pick<Setting, 'access'> | undefined;

export const hasSameAccess = (a: Access, b: Access): boolean =>
  equalBytes(a?.access ?? EMPTY_BYTES, b?.access ?? EMPTY_BYTES);
