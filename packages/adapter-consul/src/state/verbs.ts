import type { Draft } from './draft.ts';
import { type Entry, type EntryRecord, NO_ENTRY, type Pair } from './keyspaces.ts';
import { evadesBridge, holdOf, MIRROR_SESSION } from './locks/recognize.ts';
import type { Operation } from './operation.ts';
import { visibleSession } from './tenant-view.ts';

/** After scanning this many keys, a transaction may begin no further prefix scan. */
export const SCANNED_KEYS_MAX = 100_000;

export type Fault =
  | 'stale-index'
  | 'held'
  | 'lock-delay'
  | 'not-held'
  | 'no-session'
  | 'absent'
  | 'exists'
  | 'other-session'
  | 'other-index'
  | 'mirror'
  | 'evades-bridge'
  | 'no-space'
  | 'too-many-keys';

export interface Failure {
  /** The position of the operation. */
  readonly at: number;
  readonly fault: Fault;
  /** What the operation found at its key. */
  readonly found: EntryRecord | undefined;
}

/** If any operation failed, nothing may be written. */
export interface Evaluation {
  /** One list for each operation that succeeded. */
  readonly results: readonly (readonly Pair[])[];
  readonly failures: readonly Failure[];
}

/** Runs every operation, also after one has failed. */
export function evaluate(draft: Draft, operations: readonly Operation[]): Evaluation {
  const results: (readonly Pair[])[] = [];
  const failures: Failure[] = [];
  for (let at = 0; at < operations.length; at++) {
    const one = operations[at]!;
    const found = draft.get(one.key);
    const result = run(draft, one, found);
    if (typeof result === 'string') failures.push({ at, fault: result, found });
    else results.push(result);
  }
  return { results, failures };
}

type Result = readonly Pair[] | Fault;

function run(draft: Draft, one: Operation, found: EntryRecord | undefined): Result {
  const { key, index, session } = one;
  switch (one.verb) {
    case 'set':
      return set(draft, one, found);
    case 'cas':
      return index === (found?.modRevision ?? 0) ? set(draft, one, found) : 'stale-index';
    case 'lock':
      return lock(draft, one, found);
    case 'unlock':
      return unlock(draft, one, found);
    case 'delete':
      return remove(draft, found ? [[key, found]] : []);
    case 'delete-cas':
      if (found === undefined) return [];
      return index === found.modRevision ? remove(draft, [[key, found]]) : 'stale-index';
    case 'delete-tree':
      return draft.scanned > SCANNED_KEYS_MAX ? 'too-many-keys' : remove(draft, draft.under(key));
    case 'get':
      return found ? [[key, found]] : 'absent';
    case 'get-or-empty':
      return [[key, found ?? NO_ENTRY]];
    case 'get-tree':
      return (draft.scanned <= SCANNED_KEYS_MAX && draft.readable(key)) || 'too-many-keys';
    case 'check-session':
      if (found === undefined) return 'absent';
      return found.value.session === session ? [[key, found]] : 'other-session';
    case 'check-index':
      if (found === undefined) return 'absent';
      return found.modRevision === index ? [[key, found]] : 'other-index';
    case 'check-not-exists':
      return found ? 'exists' : [];
  }
}

const grows = ({ value }: Operation, found: EntryRecord | undefined): boolean =>
  found === undefined || value.length > found.value.value.length;

/** Locks are advisory, so the holder stays. As in Consul, `lockIndex` is reset. */
function set(draft: Draft, one: Operation, found: EntryRecord | undefined): Result {
  const { key, value, flags } = one;
  const session = found?.value.session ?? '';
  if (session === MIRROR_SESSION) return 'mirror';
  if (draft.reader.outOfSpace && grows(one, found)) return 'no-space';
  return [[key, draft.put(key, found, { value, flags, lockIndex: 0, session })]];
}

function lock(draft: Draft, one: Operation, found: EntryRecord | undefined): Result {
  const { key, value, flags, session } = one;
  const { reader } = draft;
  if (holdOf(reader, key)?.value.session === '') return 'lock-delay';
  if (visibleSession(reader, draft.tenant, session) === undefined) return 'no-session';
  if (evadesBridge(reader, key)) return 'evades-bridge';
  const { session: holder, lockIndex } = (found ?? NO_ENTRY).value;
  if (holder !== '' && holder !== session) return 'held';
  if (reader.outOfSpace && (holder === '' || grows(one, found))) return 'no-space';
  const entry: Entry = { value, flags, lockIndex: lockIndex + Number(holder === ''), session };
  return [[key, draft.acquire(key, found, entry)]];
}

function unlock(draft: Draft, one: Operation, found: EntryRecord | undefined): Result {
  const { key, value, flags, session } = one;
  if (session === '') return 'no-session';
  if (found?.value.session !== session || session === MIRROR_SESSION) return 'not-held';
  if (draft.tenant && !visibleSession(draft.reader, draft.tenant, session)) return 'not-held';
  return [
    [key, draft.put(key, found, { value, flags, lockIndex: found.value.lockIndex, session: '' })],
  ];
}

function remove(draft: Draft, pairs: readonly Pair[]): Result {
  if (pairs.some(([, { value }]) => value.session === MIRROR_SESSION)) return 'mirror';
  for (const [key] of pairs) draft.delete(key);
  return [];
}
