import {
  type BinaryReader,
  type ByteString,
  type ClusterTimeMs,
  copyBytes,
  EMPTY_BYTES,
  type LeaseHandle,
  type LeaseKind,
  type Revision,
  SINCE,
  UnknownFormatError,
} from '@lockstep/model';
import type {
  KeyspaceDefinition,
  LiveRecord,
  NamedRecords,
  StateReader,
} from '@lockstep/state-machine';
import { BY_KEY, BY_LOCK_NAME } from './tenant-names.ts';

export const SESSION_LEASE: LeaseKind = 5;
export const KEY_BYTES_MAX = 8192;

const FIRST_TABLE = 0x0500;
const TABLE = { since: SINCE.consul, history: false, ordered: true } as const;

/** Each value begins with a byte of bits. Newer software may set further ones. */
function readBits(reader: BinaryReader, known: number): number {
  const bits = reader.u8();
  if ((bits & ~known) !== 0) throw new UnknownFormatError(`Consul bits ${bits} are unknown`);
  return bits;
}

const FLAG_BYTES = new DataView(new ArrayBuffer(8));

/** An unsigned 64-bit integer. A DataView builds it without BigInt arithmetic, which is slow. */
export function readFlags(reader: BinaryReader): bigint {
  FLAG_BYTES.setUint32(0, reader.u32(), true);
  FLAG_BYTES.setUint32(4, reader.u32(), true);
  return FLAG_BYTES.getBigUint64(0, true);
}

export interface Entry {
  readonly value: Uint8Array;
  readonly flags: bigint;
  readonly lockIndex: number;
  /** Empty unless the key has a `Hold` with this session. */
  readonly session: ByteString;
}

export type EntryRecord = Pick<LiveRecord<Entry>, 'value' | 'createRevision' | 'modRevision'>;
export type Pair = readonly [key: ByteString, record: EntryRecord];

export const NO_ENTRY: EntryRecord = {
  value: { value: EMPTY_BYTES, flags: 0n, lockIndex: 0, session: '' },
  createRevision: 0,
  modRevision: 0,
};

/** The object, its Buffer, flags and session id. A change needs a new feature level. */
const ENTRY_MEMORY = 260;

export const ENTRIES: KeyspaceDefinition<Entry> = {
  ...TABLE,
  id: FIRST_TABLE,
  name: 'consul',
  tenants: BY_KEY,
  codec: {
    encode(writer, { flags, lockIndex, session, value }) {
      writer.u8(0).i64(flags).varint(lockIndex).byteString(session).raw(value);
    },
    decode(reader) {
      readBits(reader, 0);
      return {
        flags: readFlags(reader),
        lockIndex: reader.varint(),
        session: reader.byteString(),
        value: copyBytes(reader.rest()),
      };
    },
    sizeBytes: ({ value }) => 16 + value.length,
    memoryBytes: ({ value }) => ENTRY_MEMORY + value.length,
  },
};

/** When each key was deleted. The empty key has the newest deletion that is no longer listed. */
export const TOMBSTONES: KeyspaceDefinition<Revision> = {
  ...TABLE,
  id: FIRST_TABLE + 1,
  name: 'consul/tombstones',
  tenants: 'shared',
  unnumbered: true,
  codec: {
    encode: (writer, revision) => void writer.varint(revision),
    decode: (reader) => reader.varint(),
    sizeBytes: () => 8,
  },
};

/** Merged tombstones: any key under the prefix may have been deleted up to this revision. */
export const DELETED_PREFIXES: KeyspaceDefinition<Revision> = {
  ...TOMBSTONES,
  since: SINCE.consulDeletedPrefixes,
  id: FIRST_TABLE + 9,
  name: 'consul/prefix-tombstones',
};

/** A read looks up each of its prefixes up to this length. */
export const DELETED_PREFIX_BYTES_MAX = 128;

/** Texts are UTF-8, as the client sent them. */
export interface Session {
  readonly name: ByteString;
  readonly node: ByteString;
  readonly ttl: ByteString;
  readonly lockDelayNs: bigint;
  readonly deletesKeys: boolean;
  readonly hasHealthCheck: boolean;
  /** From level 4: its lists of checks as JSON fields, unless `hasHealthCheck` says it all. */
  readonly checkLists?: ByteString;
}

const DELETES_KEYS = 1;
const HAS_HEALTH_CHECK = 2;
const HAS_CHECK_LISTS = 4;

/** By id. A session's lease has the record's create revision as its id, and the key as payload. */
export const SESSIONS: KeyspaceDefinition<Session> = {
  ...TABLE,
  id: FIRST_TABLE + 2,
  name: 'consul/sessions',
  // A session is written only with its lease, which has an owner.
  tenants: 'shared',
  codec: {
    encode(writer, { name, node, ttl, lockDelayNs, deletesKeys, hasHealthCheck, checkLists }) {
      const bits = (deletesKeys ? DELETES_KEYS : 0) | (hasHealthCheck ? HAS_HEALTH_CHECK : 0);
      writer.u8(checkLists === undefined ? bits : bits | HAS_CHECK_LISTS);
      writer.byteString(name).byteString(node).byteString(ttl).i64(lockDelayNs);
      if (checkLists !== undefined) writer.byteString(checkLists);
    },
    decode(reader) {
      const bits = readBits(reader, DELETES_KEYS | HAS_HEALTH_CHECK | HAS_CHECK_LISTS);
      return {
        name: reader.byteString(),
        node: reader.byteString(),
        ttl: reader.byteString(),
        lockDelayNs: reader.i64(),
        deletesKeys: (bits & DELETES_KEYS) !== 0,
        hasHealthCheck: (bits & HAS_HEALTH_CHECK) !== 0,
        ...((bits & HAS_CHECK_LISTS) !== 0 && { checkLists: reader.byteString() }),
      };
    },
    sizeBytes: ({ name, node, ttl, checkLists = '' }) =>
      128 + name.length + node.length + ttl.length + checkLists.length,
  },
};

export function leaseOfSession(reader: StateReader, id: ByteString): LeaseHandle | undefined {
  const record = reader.get(SESSIONS, id);
  return record && reader.leaseById(SESSION_LEASE, BigInt(record.createRevision))!.handle;
}

/**
 * A hold exists while a key cannot be acquired, so its record's token is the fencing token. A
 * holder's hold is attached to the session's lease. A lock-delay has a deadline instead.
 */
export interface Hold {
  /** Empty during a lock-delay. */
  readonly session: ByteString;
  readonly since: ClusterTimeMs;
  /** For a bridge's mirror: the mirror created the key, so the key is deleted with it. */
  readonly ownsEntry: boolean;
}

const OWNS_ENTRY = 1;

const holds = (id: number, name: string, tenants: NamedRecords): KeyspaceDefinition<Hold> => ({
  ...TABLE,
  id,
  name,
  tenants,
  codec: {
    encode(writer, { session, since, ownsEntry }) {
      writer
        .u8(ownsEntry ? OWNS_ENTRY : 0)
        .byteString(session)
        .f64(since);
    },
    decode: (reader) => ({
      ownsEntry: readBits(reader, OWNS_ENTRY) !== 0,
      session: reader.byteString(),
      since: reader.f64(),
    }),
    sizeBytes: () => 128,
  },
});

/**
 * The holds of the keys `NAME/.lock`, by NAME. They are apart from the others because a bridge's
 * `*` matches the end of a location.
 */
export const NAMED_HOLDS = holds(FIRST_TABLE + 3, 'consul/named-holds', BY_LOCK_NAME);
export const KEY_HOLDS = holds(FIRST_TABLE + 4, 'consul/key-holds', BY_KEY);

/** Never written or read. It is declared because stored data can have a row in it. */
export const RESTORES: KeyspaceDefinition<undefined> = {
  ...TABLE,
  id: FIRST_TABLE + 5,
  name: 'consul/restores',
  codec: { encode: () => {}, decode: () => undefined, sizeBytes: () => 0 },
};
