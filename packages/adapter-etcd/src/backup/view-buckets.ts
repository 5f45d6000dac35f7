import { setImmediate as nextIteration } from 'node:timers/promises';
import {
  type CheckpointSnapshot,
  compareBytes,
  EMPTY_BYTES,
  type Revision,
  type Sliced,
  sortSliced,
} from '@lockstep/model';
import {
  BRIDGE_QUEUE,
  createStateMachine,
  type Extension,
  isTied,
  JOINT_TIES,
  readVersionRow,
  type StateMachine,
  Table,
  type VersionRow,
} from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import { ETCD, type EtcdValue } from '../state/keyspace.ts';
import { etcdPlace } from '../state/locks/bridge.ts';
import { isMirrorName } from '../state/locks/recognize.ts';
import { type CheckpointRow, checkpointRows, tableOf } from './checkpoint-rows.ts';
import { stateBuckets } from './etcd-buckets.ts';
import { revisionKey, revisionValue } from './revision-key.ts';

/** The system tables that an etcd snapshot needs. */
const SYSTEM_TABLES: readonly number[] = [
  Table.Meta,
  Table.Keyspaces,
  Table.Members,
  Table.Leases,
  Table.LeaseDeadlines,
  Table.RemovedMembers,
];

/** Receives buckets in sequence, each with its keys in ascending order. */
export interface BucketSink {
  bucket(name: string): { add(key: Uint8Array, value: Uint8Array): void; finish(): void };
}

/**
 * Writes a checkpoint view as etcd's buckets: every version of every key, and `stateBuckets`. Reads
 * row by row, so that memory does not grow with the store. Awaits `pause` between pages.
 */
export async function writeBuckets(
  view: CheckpointSnapshot,
  extension: Extension,
  sink: BucketSink,
  pause: () => Promise<void>,
): Promise<void> {
  const state = await readState(view, extension, pause);
  const keys = sink.bucket('key');
  // Without their queue, the mirrors of bridged locks and joint holds would hold for ever.
  const mirrors = new Set<string>();
  state.scan(BRIDGE_QUEUE, (_, { value }) => {
    for (const key of value.mirrors) if (etcdPlace.locate(key)?.isMirror) mirrors.add(key);
    return true;
  });
  let newest: Revision = 0;
  for await (const rows of versionPages(view, state)) {
    for (const { key, revision, sub, record } of rows) {
      if (mirrors.has(key) || (isTied(state, ETCD, key) && isMirrorName(key))) continue;
      keys.add(revisionKey(revision, sub, record === undefined), revisionValue(key, record));
      newest = revision;
    }
    await pause();
  }
  // etcd resumes after the last revision that it finds. If other protocols have written since,
  // record the current revision as a deletion of the empty key, which cannot exist.
  if (newest < state.revision) {
    keys.add(revisionKey(state.revision, 0, true), revisionValue('', undefined));
  }
  keys.finish();
  const work = writeStateBuckets(state, sink);
  for (let steps = 1; work.next().done !== true; steps++) {
    if (steps % STEPS_PER_SLICE !== 0) continue;
    await nextIteration();
    await pause();
  }
}

const STEPS_PER_SLICE = 512;

function* writeStateBuckets(state: StateMachine, sink: BucketSink): Sliced<void> {
  for (const [name, rows] of Object.entries(yield* stateBuckets(state))) {
    const bucket = sink.bucket(name);
    for (const [key, value] of yield* sortSliced(rows, ([x], [y]) => compareBytes(x, y))) {
      bucket.add(key, value);
      yield;
    }
    bucket.finish();
  }
}

/** The versions of etcd keys in a view, in revision order. */
export async function* versionPages(
  view: CheckpointSnapshot,
  checker: Pick<StateMachine, 'checkRow'>,
): AsyncGenerator<readonly VersionRow<EtcdValue>[], void> {
  for await (const rows of pagesBelow(view, tableKey(ETCD.id), ETCD.id + 1)) {
    yield rows.map(({ key, value }) => {
      checker.checkRow(key, value);
      return readVersionRow(ETCD, key, value);
    });
  }
}

/** The rows from the key `from` to the last table below `end`. */
async function* pagesBelow(
  view: CheckpointSnapshot,
  from: Uint8Array,
  end: number,
): AsyncGenerator<readonly CheckpointRow[], void> {
  for await (const page of checkpointRows(view, from)) {
    const rows = page.filter((row) => tableOf(row) < end);
    yield rows;
    if (rows.length < page.length) return;
  }
}

const tableKey = (table: number): Uint8Array => Uint8Array.of(table >>> 8, table & 255);

/** Loads the view's small tables into a state machine, without the versions of keys. */
async function readState(
  view: CheckpointSnapshot,
  extension: Extension,
  pause: () => Promise<void>,
): Promise<StateMachine> {
  const state = emptyState(extension);
  const keyspaces = [...extension.keyspaces, ...tenantsExtension.keyspaces];
  const tables = new Set(keyspaces.map(({ id }) => id).filter((id) => id !== ETCD.id));
  tables.add(BRIDGE_QUEUE.id).add(JOINT_TIES.id);
  const wanted = (row: CheckpointRow): boolean => {
    const table = tableOf(row);
    if (table !== Table.Keyspaces) return SYSTEM_TABLES.includes(table) || tables.has(table);
    const id = row.key[2]! * 256 + row.key[3]!;
    return id === ETCD.id || tables.has(id);
  };
  const load = async (from: Uint8Array, end: number): Promise<void> => {
    for await (const rows of pagesBelow(view, from, end)) {
      for (const row of rows.filter(wanted)) state.load(row.key, row.value);
      await pause();
    }
  };
  await load(EMPTY_BYTES, ETCD.id);
  const last = Math.max(...tables);
  if (last > ETCD.id) await load(tableKey(ETCD.id + 1), last + 1);
  // Range reads need the indexes. `loaded` would refuse a part of a checkpoint.
  for (const _ of state.buildIndexes?.() ?? []) await nextIteration();
  return state;
}

/** A state machine that is sufficient to verify rows. */
export function emptyState(extension: Extension): StateMachine {
  return createStateMachine({
    extensions: [extension],
    image: { set: () => {} },
    bootstrap: { clusterId: 0n, members: [], options: {} },
  });
}
