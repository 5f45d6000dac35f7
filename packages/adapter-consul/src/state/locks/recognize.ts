import type { ByteString } from '@lockstep/model';
import type {
  AnyKeyspace,
  KeyspaceDefinition,
  LiveRecord,
  StateReader,
} from '@lockstep/state-machine';
import { lockPlaceAt } from '@lockstep/state-machine';
import { type Hold, KEY_HOLDS, NAMED_HOLDS } from '../keyspaces.ts';

/** `consul lock NAME` and Terraform acquire the key `NAME/.lock`. */
export const LOCK_SUFFIX = '/.lock';

/** Shown as the holder while a client of another place holds a bridged lock. No session has it. */
export const MIRROR_SESSION = '00000000-0000-0000-0000-000000000000';

export type HoldPlace = readonly [keyspace: KeyspaceDefinition<Hold>, location: ByteString];

export const holdsOf = (key: ByteString): KeyspaceDefinition<Hold> =>
  key.endsWith(LOCK_SUFFIX) ? NAMED_HOLDS : KEY_HOLDS;

export const holdLocationOf = (key: ByteString): ByteString =>
  key.endsWith(LOCK_SUFFIX) ? key.slice(0, -LOCK_SUFFIX.length) : key;

export const holdPlaceOf = (key: ByteString): HoldPlace => [holdsOf(key), holdLocationOf(key)];

export const heldKeyAt = (keyspace: AnyKeyspace, location: ByteString): ByteString =>
  keyspace === NAMED_HOLDS ? location + LOCK_SUFFIX : location;

export const holdOf = (reader: StateReader, key: ByteString): LiveRecord<Hold> | undefined =>
  reader.get(holdsOf(key), holdLocationOf(key));

/** A key `NAME/.lock` that a bridge's pattern of plain keys matches, and that no bridge guards. */
export function evadesBridge(reader: StateReader, key: ByteString): boolean {
  if (!key.endsWith(LOCK_SUFFIX) || lockPlaceAt(reader, KEY_HOLDS, key) === undefined) return false;
  return lockPlaceAt(reader, ...holdPlaceOf(key)) === undefined;
}
