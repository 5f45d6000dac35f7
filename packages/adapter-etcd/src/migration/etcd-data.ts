// The data directory of a stopped etcd member: its database, checked against its log.
//
// Each member restores its own directory, and members with different fingerprints form no cluster
// together. An acknowledged write is in the logs of a majority, and a directory is accepted only if
// its database has everything in its log. So any majority that agrees has every acknowledged write.
import { createHash } from 'node:crypto';
import type { Revision } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  encodeImportHistory,
  encodeInitialFeatureLevel,
  type ImportedVersion,
  type StateView,
} from '@lockstep/state-machine';
import { authRecords } from '../backup/auth-buckets.ts';
import type { BoltReader } from '../backup/bolt-reader.ts';
import { TENANTS_BUCKET } from '../backup/etcd-buckets.ts';
import {
  batched,
  importAround,
  isTombstone,
  readLease,
  readRevision,
  recordOf,
} from '../backup/etcd-import.ts';
import { KeyValue } from '../gen/kv.ts';
import { AlarmMember, AlarmType } from '../gen/rpc.ts';
import { encodeMemberCompact } from '../procedures/compact.ts';
import { encodeKeepClusterId } from '../procedures/move.ts';
import { ETCD, type EtcdValue } from '../state/keyspace.ts';
import { type EtcdMember, type Membership, membersAfter, storedMembership } from './members.ts';
import { type MembershipAt, type SnapshotFiles, snapshotMembership } from './raft-snapshot.ts';
import { findUnapplied } from './unapplied.ts';
import { Versions } from './versions.ts';
import { readWal, type Wal, type WalFiles } from './wal.ts';

export interface EtcdData {
  readonly file: BoltReader;
  readonly versions: Versions;
  readonly wal: Wal;
  readonly members: readonly EtcdMember[];
  readonly self: EtcdMember;
  /** The TTL of each lease, in seconds. */
  readonly leases: ReadonlyMap<bigint, number>;
  /** The same for members whose data is the same. */
  readonly fingerprint: string;
}

const NEWEST_MINOR_VERSION = 7;
/**
 * Earlier versions take their members from the newest Raft snapshot and the log. Their database can
 * keep the members from before a restore, and can lack a name, a promotion or a new URL.
 */
const MEMBERS_IN_DATABASE_SINCE = 6;
/** In 3.4 and 3.5, the patch release decides whether a compaction keeps its own revision whole. */
const WHOLE_REVISION_SINCE = 6;

const CATCH_UP =
  'Start etcd again on all members, write any key, and stop them together with SIGTERM.';
const USE_ANOTHER = 'Restore a copy of the directory on which the other members agree.';

/** Throws unless the database is known to have everything that the log has. */
export function readEtcdData(
  file: BoltReader,
  walFiles: WalFiles,
  snapshots: SnapshotFiles,
): EtcdData {
  const version = rowOf(file, 'cluster', 'clusterVersion')?.toString() ?? '3.0';
  const [major, minor = 0] = version.split('.').map(Number);
  if (major !== 3 || minor > NEWEST_MINOR_VERSION) {
    throw new Error(`etcd ${version} is newer than this Lockstep knows. Use an etcd snapshot.`);
  }
  const applied = Number(rowOf(file, 'meta', 'consistent_index')?.readBigUInt64BE() ?? 0);
  const stored = storedMembership(file);
  const start =
    minor >= MEMBERS_IN_DATABASE_SINCE
      ? { ...stored, index: applied }
      : readable('Raft snapshot', () => snapshotMembership(snapshots, applied));
  const wal = checkedWal(walFiles, applied, start.index);
  const members = committedMembers(start, wal, applied, stored);
  const self = members.find(({ id }) => id === wal.memberId);
  if (self === undefined) {
    const whose = `member ${wal.memberId.toString(16)}`;
    throw new Error(`its log is that of ${whose}, which is not in the cluster. ${USE_ANOTHER}`);
  }
  const alarms = [...file.rows('alarm')].map(([key]) => AlarmMember.decode(key).alarm);
  if (alarms.includes(AlarmType.CORRUPT)) {
    throw new Error('etcd has raised its alarm CORRUPT. Repair etcd and disarm the alarm first.');
  }
  const versions = new Versions(file, minor >= WHOLE_REVISION_SINCE);
  const granted = [...file.rows('lease')].map(([, lease]) => readLease(lease));
  const leases = new Map(granted.map(({ id, ttlSeconds }) => [id, ttlSeconds]));
  const missing = findUnapplied(wal.entries, {
    revision: versions.revision,
    compacted: versions.compacted,
    leases,
    isAuthEnabled: rowOf(file, 'auth', 'authEnabled')?.[0] === 1,
    isFull: alarms.includes(AlarmType.NOSPACE),
    live: () => versions.live(),
  });
  if (missing !== undefined) throw behindLog(missing, wal);
  const data = { file, versions, wal, members, self, leases };
  return { ...data, fingerprint: fingerprintOf(data) };
}

function readable<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const cause = `its ${what} cannot be read: ${(error as Error).message}`;
    throw new Error(`${cause}. ${CATCH_UP} If etcd does not start: ${USE_ANOTHER}`);
  }
}

/** Throws if a later entry, which a client may have seen succeed, would change them. */
function committedMembers(
  start: MembershipAt,
  wal: Wal,
  applied: number,
  stored: Membership,
): EtcdMember[] {
  const upTo = (last: number): EtcdMember[] => {
    const changes = wal.memberChanges.filter(({ index }) => index <= last);
    return membersAfter(
      start,
      changes.map(({ change }) => change),
      stored,
    );
  };
  const committed = Math.max(applied, wal.committed);
  const members = upTo(committed);
  if (textOf(members) !== textOf(upTo(wal.last.index))) throw behindLog(committed + 1, wal);
  return members;
}

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? `${one}` : one));

function checkedWal(files: WalFiles, applied: number, from: number): Wal {
  const wal = readable('log', () => readWal(files, applied, from));
  if (wal.snapshotIndex > applied) throw behindLog(applied + 1, wal);
  if (wal.last.index >= applied) return wal;
  const cause = `its log ends at entry ${wal.last.index}, but its database has entry ${applied}`;
  throw new Error(`${cause}, so a part of the log is missing. ${CATCH_UP}`);
}

const behindLog = (missing: number, { last }: Wal): Error =>
  new Error(
    `its database is behind its log, and may lack acknowledged writes from entry ${missing} on. ` +
      `The log ends at entry ${last.index} of term ${last.term}. ${CATCH_UP}`,
  );

function rowOf(file: BoltReader, bucket: string, name: string): Buffer | undefined {
  return [...file.rows(bucket)].find(([key]) => key.toString() === name)?.[1];
}

/** Leaves out the password hashes: each member of etcd 3.4 salts them by itself. */
function fingerprintOf(data: Omit<EtcdData, 'fingerprint'>): string {
  const { file, versions, wal, members, leases } = data;
  const auth = authRecords(file).map(({ key, record: { value } }) => [
    key,
    value.kind === 'user' ? { ...value, password: value.password !== undefined } : value,
  ]);
  const head = [wal.clusterId, versions.revision, versions.compacted, members, [...leases], auth];
  const hash = createHash('sha256');
  hash.update(textOf(head));
  for (const rows of [versions.rows(versions.compacted), file.rows(TENANTS_BUCKET)]) {
    for (const [key, value] of rows) hash.update(key).update(value);
  }
  return hash.digest('hex');
}

/**
 * Commands that fill a fresh state with the data, and with its history from revision `from` on.
 * `options` are commands that must come before the data.
 */
export function* moveCommands(
  { file, versions, wal }: EtcdData,
  from: Revision,
  state: StateView,
  options: readonly Uint8Array[],
): Generator<Uint8Array> {
  yield encodeInitialFeatureLevel(SINCE.etcdMove);
  yield* options;
  yield encodeKeepClusterId(state.clusterId, wal.clusterId);
  yield* importAround(file, historyCommands(versions, from, state), versions.revision);
  if (from > 1) yield encodeMemberCompact(from);
}

function* historyCommands(
  versions: Versions,
  from: Revision,
  state: StateView,
): Generator<Uint8Array> {
  for (const rows of batched(versions.rows(from))) {
    const batch = rows.map(([version, value]): ImportedVersion<EtcdValue> => {
      const { key, sub, record } = recordOf(version, KeyValue.decode(value), state);
      const revision = readRevision(version);
      return { key, revision, sub, record: isTombstone(version) ? undefined : record };
    });
    yield encodeImportHistory(ETCD, batch);
  }
}
