import { BinaryReader } from '@bufbuild/protobuf/wire';
import {
  BinaryWriter,
  type ByteString,
  LeaseKind,
  NO_LEASE,
  type Revision,
  toByteString,
  writeCommandHead,
} from '@lockstep/model';
import {
  encodeAdvanceRevision,
  encodeImport,
  type ImportedRecord,
  type StateReader,
} from '@lockstep/state-machine';
import { restoreCommands } from '@lockstep/tenants';
import { KeyValue } from '../gen/kv.ts';
import { writeLeaseGrant } from '../procedures/lease.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { AUTH } from '../state/auth/keyspaces.ts';
import { MEMBER } from '../state/auth/records.ts';
import { ETCD, type EtcdValue, etcdValue } from '../state/keyspace.ts';
import { authRecords } from './auth-buckets.ts';
import type { BoltReader, BoltRow } from './bolt-reader.ts';
import { COUNTER_MAX, checkedCounter } from './counter.ts';
import { TENANTS_BUCKET } from './etcd-buckets.ts';

export interface EtcdContents {
  readonly revision: Revision;
  readonly keys: number;
  readonly leases: number;
}

/** The positions, among all versions, of the newest version of each live key. */
interface Newest {
  readonly positions: ReadonlySet<number>;
  readonly revision: Revision;
}

const TOMBSTONE_KEY_BYTES = 18;
const COMMAND_BYTES = 1024 * 1024;

export function etcdContents(file: BoltReader): EtcdContents {
  const { positions, revision } = findNewest(file);
  return { revision, keys: positions.size, leases: [...file.rows('lease')].length };
}

/** etcd stores its version in this bucket, and Lockstep leaves the bucket empty. */
export const isWrittenByEtcd = (file: BoltReader): boolean => [...file.rows('cluster')].length > 0;

function findNewest(file: BoltReader): Newest {
  const newest = new Map<ByteString, number>();
  let position = 0;
  let revision = compactedRevision(file);
  for (const [version, value] of file.rows('key')) {
    revision = Math.max(revision, readRevision(version));
    const kv = KeyValue.decode(value);
    const key = toByteString(kv.key);
    // The empty key only marks a revision. Lockstep and etcdutl's `--bump-revision` write it.
    if (isTombstone(version) || key === '') newest.delete(key);
    else {
      checkVersion(kv, readRevision(version));
      newest.set(key, position);
    }
    position++;
  }
  return { positions: new Set(newest.values()), revision };
}

export const isTombstone = (version: Buffer): boolean => version.length === TOMBSTONE_KEY_BYTES;

export const compactedRevision = (file: BoltReader): Revision =>
  Math.max(1, revisionOf(file, 'scheduledCompactRev'), revisionOf(file, 'finishedCompactRev'));

export function checkVersion(kv: KeyValue, stored: Revision): void {
  checkRevisions(kv, stored);
  checkedCounter(`the version of the key at revision ${kv.modRevision}`, kv.version);
}

/** A lock's token is its create revision, which later tokens must exceed. */
function checkRevisions({ createRevision, modRevision }: KeyValue, stored: Revision): void {
  if (modRevision === stored && createRevision >= 0 && createRevision <= stored) return;
  throw new Error(
    `the snapshot is damaged: the key at revision ${stored} has create revision ` +
      `${createRevision} and mod revision ${modRevision}; use another snapshot`,
  );
}

/** A revision in the bucket `meta`; 1 when there is none. */
function revisionOf(file: BoltReader, name: string): Revision {
  for (const [key, value] of file.rows('meta')) {
    if (key.toString() === name) return readRevision(value);
  }
  return 1;
}

export function readRevision(bytes: Buffer): Revision {
  const revision = bytes.readBigUInt64BE();
  if (revision <= COUNTER_MAX) return Number(revision);
  throw new Error(
    `the snapshot's revision ${revision} cannot be represented; the highest is ${COUNTER_MAX}; ` +
      'copy the keys with `etcdctl make-mirror` instead, and reset the tokens in your resources',
  );
}

/**
 * Commands that import the leases, live keys and tenants of an etcd database into a fresh state.
 * Revisions and versions are kept. As in etcd, each lease gets its full TTL again. Clients must
 * authenticate again.
 */
export function* importCommands(file: BoltReader, state: StateReader): Generator<Uint8Array> {
  const { positions, revision } = findNewest(file);
  yield* importAround(file, keyCommands(file, positions, state), revision);
}

/** The users and leases, which the keys need, then `keys`, and then the rest. */
export function* importAround(
  file: BoltReader,
  keys: Iterable<Uint8Array>,
  revision: Revision,
): Generator<Uint8Array> {
  yield encodeImport(AUTH, authRecords(file));
  for (const [, lease] of file.rows('lease')) {
    const { id, ttlSeconds } = readLease(lease);
    // The first command may have enabled authentication, so grant as the member.
    const writer = writeCommandHead(new BinaryWriter(32), ProcedureId.LeaseGrant, 1, MEMBER);
    writeLeaseGrant(writer, id, ttlSeconds);
    yield writer.take();
  }
  yield* keys;
  yield encodeAdvanceRevision(revision);
  yield* restoreCommands([...file.rows(TENANTS_BUCKET)].map(([, row]) => row));
}

function* keyCommands(
  file: BoltReader,
  positions: Newest['positions'],
  state: StateReader,
): Generator<Uint8Array> {
  for (const rows of batched(rowsAt(file, positions))) {
    const records = rows.map(([version, value]) =>
      recordOf(version, KeyValue.decode(value), state),
    );
    yield encodeImport(ETCD, records);
  }
}

function* rowsAt(file: BoltReader, positions: Newest['positions']): Generator<BoltRow> {
  let position = 0;
  for (const row of file.rows('key')) if (positions.has(position++)) yield row;
}

/** The rows for one command at a time. The last batch may be empty. */
export function* batched(rows: Iterable<BoltRow>): Generator<BoltRow[]> {
  let batch: BoltRow[] = [];
  let bytes = 0;
  for (const row of rows) {
    batch.push(row);
    bytes += row[1].length;
    if (bytes < COMMAND_BYTES) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  yield batch;
}

export function recordOf(
  version: Buffer,
  kv: KeyValue,
  state: StateReader,
): ImportedRecord<EtcdValue> {
  const { createRevision, modRevision } = kv;
  const lease = state.leaseById(LeaseKind.Etcd, kv.lease)?.handle ?? NO_LEASE;
  const value = etcdValue(kv.value, kv.lease);
  return {
    key: toByteString(kv.key),
    sub: Number(version.readBigUInt64BE(9)),
    record: { value, createRevision, modRevision, version: kv.version, lease },
  };
}

/** leasepb.Lease: 1 is the id, 2 the time to live in seconds. */
export function readLease(bytes: Uint8Array): { readonly id: bigint; readonly ttlSeconds: number } {
  const reader = new BinaryReader(bytes);
  let id = 0n;
  let ttlSeconds = 0;
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field === 1) id = BigInt(reader.int64());
    else if (field === 2) ttlSeconds = Number(reader.int64());
    else reader.skip(type);
  }
  return { id, ttlSeconds };
}
