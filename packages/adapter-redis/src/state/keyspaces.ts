import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  UnknownFormatError,
} from '@lockstep/model';
import type { ClusterOption, KeyspaceDefinition, Transaction } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import { CommandError, DB_OUT_OF_RANGE } from '../wire/errors.ts';
import { dropElements, elementBytes } from './collections.ts';
import { type KeptLibrary, libraryCodec } from './kept-library.ts';
import {
  DATABASES,
  FUNCTIONS_TABLE,
  INSTANCES,
  recordsTable,
  SCRIPT_USES_TABLE,
  SCRIPTS_TABLE,
} from './keyspace-numbers.ts';
import { loseLock } from './lock-delay.ts';
import { notifyKeyspace } from './notification.ts';
import { releaseDeposit } from './release-deposit.ts';
import { ScanIndex } from './scan.ts';
import { type KeptScript, ScriptIndex, ScriptUses } from './script-index.ts';
import { REDIS_NAMES } from './tenant-names.ts';
import type { RedisKeyspace, RedisRecord } from './value.ts';
import { stringValue, valueCodec } from './value.ts';

function redisKeyspace(db: number): RedisKeyspace {
  const keyspace: RedisKeyspace = {
    id: recordsTable(db),
    name: `redis/${db}`,
    history: false,
    ordered: false,
    codec: valueCodec,
    tenants: {
      space: REDIS_NAMES,
      database: db,
      extraBytes: (reader, { value }) => elementBytes(reader, db, value),
      depositBytes: releaseDeposit,
    },
    // A lock's value is its owner, so setting the same value again is not a new grant.
    changesOwner: (before, after) =>
      before.kind === 'string' && after.kind === 'string'
        ? before.text !== after.text
        : before.kind !== after.kind,
    lock: {
      ownerOf: (value) => (value.kind === 'string' ? value.text : undefined),
      valueOf: (owner) => stringValue(owner),
      isClaimed: (value) => value.kind === 'string' && value.claimed === true,
      membersOf: (value) =>
        value.kind === 'hash' || value.kind === 'set' || value.kind === 'zset'
          ? value.elements?.map(({ name }) => name)
          : undefined,
    },
    expired(tx: Transaction, key: ByteString, record: RedisRecord): void {
      dropElements(tx, db, record.value);
      loseLock(tx, keyspace, key, record);
      notifyKeyspace(tx, db, 'x', 'expired', key);
    },
    index: () => new ScanIndex(),
  };
  return keyspace;
}

/** `redis/0` to `redis/15`, then the databases of the Redlock instances. */
export const redisKeyspaces: readonly RedisKeyspace[] = Array.from(
  { length: DATABASES + INSTANCES },
  (_, db) => redisKeyspace(db),
);

/** The tag of a script that ends with a tenant's id. Tenants need feature level 4. */
const OF_TENANT = 2;

/** Script bodies by SHA-1 in lower-case hex: replicated, so that EVALSHA works at any member. */
export const scriptKeyspace: KeyspaceDefinition<KeptScript> = {
  id: SCRIPTS_TABLE,
  name: 'redis/scripts',
  tenants: 'shared',
  unnumbered: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer: BinaryWriter, { body, loaded, tenant }: KeptScript) => {
      if (tenant) writer.u8(OF_TENANT).byteString(body).varint(tenant);
      else writer.u8(loaded ? 1 : 0).byteString(body);
    },
    decode: (reader: BinaryReader) => {
      const [tag, body] = [reader.u8(), reader.byteString()];
      if (tag > OF_TENANT) throw new UnknownFormatError(`kind of script ${tag} is unknown`);
      return { loaded: tag === 1, body, tenant: tag === OF_TENANT ? reader.varint() : 0 };
    },
    sizeBytes: ({ body }: KeptScript) => body.length,
  },
  index: () => new ScriptIndex(),
};

/** When EVAL last used each script. Kept separately, so that a body is written only once. */
export const scriptUseKeyspace: KeyspaceDefinition<number> = {
  id: SCRIPT_USES_TABLE,
  name: 'redis/script-uses',
  tenants: 'shared',
  unnumbered: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer: BinaryWriter, use: number) => void writer.f64(use),
    decode: (reader: BinaryReader) => reader.f64(),
    sizeBytes: () => 8,
  },
  index: () => new ScriptUses(),
};

export const functionKeyspace: KeyspaceDefinition<KeptLibrary> = {
  id: FUNCTIONS_TABLE,
  name: 'redis/functions',
  unnumbered: true,
  history: false,
  ordered: true,
  codec: libraryCodec,
};

/** The caller must have checked the range. */
export function keyspaceOf(db: number): RedisKeyspace {
  return redisKeyspaces[db]!;
}

const common = Array.from({ length: DATABASES }, (_, db) => db);

/** A connection or a running command. */
export interface DatabaseUser {
  readonly db: number;
  readonly tenant: Tenant | undefined;
}

/** Our databases by client-side number. A Redlock port, or a database's owner, has only 0. */
export function databasesFrom({ db, tenant }: DatabaseUser): readonly number[] {
  if (tenant?.database !== undefined) return [tenant.database];
  return db < DATABASES ? common : [db];
}

/** Maps a client's database number to ours. A database's owner may also use our number. */
export const findDatabase = (user: DatabaseUser, number: number): number | undefined =>
  number === user.tenant?.database ? number : databasesFrom(user)[number];

export const foreignDatabase = ({ name, database }: Tenant, number: number): string =>
  database === undefined
    ? `tenant ${name} may not use database ${number}, which another tenant was given`
    : `tenant ${name} has one database: use 0 instead of ${number}`;

/** Like `findDatabase`, but throws unless the client may use the database. */
export function databaseFrom(user: DatabaseUser, number: number): number {
  const { tenant } = user;
  const db = findDatabase(user, number);
  if (db === undefined && tenant?.database === undefined) throw new CommandError(DB_OUT_OF_RANGE);
  if (db !== undefined && tenant?.uses(db) !== false) return db;
  throw new CommandError(`NOPERM ${foreignDatabase(tenant!, number)}`);
}

export const databaseOf: ReadonlyMap<unknown, number> = new Map(
  redisKeyspaces.map((keyspace, db) => [keyspace, db]),
);

/** The least recently used scripts are evicted, as in Redis since 7.4. */
export const evaluatedScriptsMax: ClusterOption<number> = {
  name: 'redis-evaluated-scripts-max',
  default: 500,
  doc: 'Number of scripts that EVAL caches. Scripts from SCRIPT LOAD do not count.',
  min: 0,
  max: 1_000_000,
};

/** MAXQUEUE may ask for a lower limit. */
export const lockQueueMax: ClusterOption<number> = {
  name: 'redis-lock-queue-max',
  default: 10_000,
  doc: 'Maximum number of waiters for one lock. Further clients get QUEUEFULL.',
  min: 0,
  max: 1_000_000,
};
