import type { ByteString, Revision } from '@lockstep/model';
import type { KeyContent, KeyStore, Replica } from '@lockstep/replica';
import { keyText } from '@lockstep/replica';
import type { HistoryReference, StateView } from '@lockstep/state-machine';
import type { KeyRecord } from '../api.ts';
import { ApiError } from '../route.ts';
import { bytesOf } from './json-bytes.ts';

/** Omit `clusterMs` for an old version, whose lease no longer applies. */
export function recordOf(
  state: StateView,
  key: ByteString,
  { value, createRevision, modRevision, lease, deadline, facts }: KeyContent,
  clusterMs?: number,
): KeyRecord {
  const record = { key: keyText(key), value: bytesOf(value), createRevision, modRevision, facts };
  const endsAt = Math.min(deadline || Infinity, state.lease(lease)?.deadline ?? Infinity);
  if (clusterMs === undefined || endsAt === Infinity) return record;
  return { ...record, leaseMsLeft: Math.max(0, Math.round(endsAt - clusterMs)) };
}

/** Throws unless the store can be read as it was at that revision. */
export function checkRevision(state: StateView, store: KeyStore, revision: Revision): void {
  if (!store.keyspace.history) throw new ApiError(400, `${store.name} keeps no history`);
  if (revision > state.revision) {
    throw new ApiError(400, `revision ${revision} is in the future; it is ${state.revision} now`);
  }
  const oldest = state.compactedRevision(store.keyspace);
  if (revision < oldest) {
    throw new ApiError(410, `revision ${revision} has been compacted`, `use ${oldest} or later`);
  }
}

export function readVersions(
  replica: Replica,
  store: KeyStore,
  versions: readonly HistoryReference[],
): Promise<KeyContent[]> {
  return new Promise((resolve, reject) => {
    replica.readHistory(versions, (error, records) =>
      error === undefined ? resolve(records.map((one) => store.contentOf!(one))) : reject(error),
    );
  });
}

/** What the key held at a revision; undefined if it did not exist then. */
export async function readAt(
  replica: Replica,
  store: KeyStore,
  key: ByteString,
  revision: Revision,
): Promise<KeyContent | undefined> {
  const { state } = replica;
  // Compaction keeps the version that was current then, and the key's history lists it.
  const readable = Math.max(
    revision,
    store.keyspace.history ? state.compactedRevision(store.keyspace) : 0,
  );
  checkRevision(state, store, readable);
  const version = state.versionBefore(store.keyspace, key, readable + 1);
  if (version?.revision !== revision) checkRevision(state, store, revision);
  return version?.live ? (await readVersions(replica, store, [version]))[0] : undefined;
}
