import { type CheckpointSnapshot, crc32c, type Revision, utf8Bytes } from '@lockstep/model';
import type { StateReader, VersionRow } from '@lockstep/state-machine';
import { revisionKey, revisionValue } from '../backup/revision-key.ts';
import { type BucketSink, emptyState, versionPages, writeBuckets } from '../backup/view-buckets.ts';
import type { HashKVRequest, HashKVResponse, HashRequest, HashResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { etcdExtension } from '../procedures/procedures.ts';
import { ETCD, type EtcdValue } from '../state/keyspace.ts';
import { CANCELLED, type Call, type Done, rpcError } from '../wire/call.ts';
import { etcdErrorOf, StatusCode } from '../wire/errors.ts';

/** The compact revision that etcd reports for a store that was never compacted. */
const NEVER_COMPACTED = -1;

/**
 * etcd's checksum of its bucket `key` up to a revision. It is the same on every member, and on an
 * etcd that holds the same versions.
 */
export function answerHashKv(
  server: EtcdServer,
  request: HashKVRequest,
  call: Call,
  done: Done<HashKVResponse>,
): void {
  const { state } = server.replica;
  const revision = request.revision > 0 ? request.revision : state.revision;
  if (revision > state.revision) {
    done(rpcError('FUTURE_REVISION'));
    return;
  }
  const next = (): void => {
    const compacted = state.compactedRevision(ETCD);
    if (revision < compacted) {
      done(rpcError('COMPACTED'));
      return;
    }
    const finish: Done<number> = (error, hash = 0) => {
      // A concurrent compaction may have removed versions, so start again.
      if (error === undefined && state.compactedRevision(ETCD) !== compacted) next();
      else if (error !== undefined) done(error);
      else {
        const compactRevision = compacted === 0 ? NEVER_COMPACTED : compacted;
        done(undefined, { header: server.header(), hash, compactRevision, hashRevision: revision });
      }
    };
    overView(server, call, finish, (view, pause) => hashVersions(view, pause, state, revision));
  };
  next();
}

async function hashVersions(
  view: CheckpointSnapshot,
  pause: () => Promise<void>,
  state: StateReader,
  revision: Revision,
): Promise<number> {
  const compacted = state.compactedRevision(ETCD);
  const checker = emptyState(etcdExtension);
  const hasKeys = compacted > 0 && (await hasKeysAt(versionPages(view, checker), state, revision));
  const isKept = keptBy(state, compacted, hasKeys ? revision : compacted);
  let hash = crc32c(utf8Bytes('key'));
  for await (const rows of versionPages(view, checker)) {
    for (const row of rows) {
      if (row.revision > revision || !isKept(row)) continue;
      hash = crc32c(revisionKey(row.revision, row.sub, row.record === undefined), hash);
      hash = crc32c(revisionValue(row.key, row.record), hash);
    }
    await pause();
  }
  return hash;
}

/**
 * The versions that etcd hashes: all after the compacted revision, and older ones that are live at
 * `at`. That is the requested revision or, if no key is live there, the compacted one.
 */
function keptBy(
  state: StateReader,
  compacted: Revision,
  at: Revision,
): (row: VersionRow<EtcdValue>) => boolean {
  return (row) => row.revision > compacted || isLiveAt(state, row, at);
}

function isLiveAt(state: StateReader, row: VersionRow<EtcdValue>, at: Revision): boolean {
  if (row.record === undefined) return false;
  const current = state.versionBefore(ETCD, row.key, at + 1);
  return current?.revision === row.revision && current.sub === row.sub;
}

/** Reads page by page, since a range over the state would visit all deleted keys at once. */
async function hasKeysAt(
  pages: AsyncIterable<readonly VersionRow<EtcdValue>[]>,
  state: StateReader,
  revision: Revision,
): Promise<boolean> {
  for await (const rows of pages) {
    if (rows.some((row) => isLiveAt(state, row, revision))) return true;
  }
  return false;
}

/** A checksum of everything in a snapshot, except what differs between members. */
export function answerHash(
  server: EtcdServer,
  _request: HashRequest,
  call: Call,
  done: Done<HashResponse>,
): void {
  const finish: Done<number> = (error, hash = 0) => {
    if (error !== undefined) done(error);
    else done(undefined, { header: server.header(), hash });
  };
  overView(server, call, finish, async (view, pause) => {
    const sink = new HashSink();
    await writeBuckets(view, etcdExtension, sink, pause);
    return sink.hash;
  });
}

class HashSink implements BucketSink {
  hash = 0;

  bucket(name: string): ReturnType<BucketSink['bucket']> {
    this.hash = crc32c(utf8Bytes(name), this.hash);
    return {
      add: (key, value) => {
        // The log position and a lease's remaining time differ between calls.
        if (name === 'meta') return;
        this.hash = crc32c(key, this.hash);
        if (name !== 'lease') this.hash = crc32c(value, this.hash);
      },
      finish: () => {},
    };
  }
}

/** Runs `look` on a view of the checkpoint. `pause` throws once the client has disconnected. */
function overView(
  server: EtcdServer,
  call: Call,
  done: Done<number>,
  look: (view: CheckpointSnapshot, pause: () => Promise<void>) => Promise<number>,
): void {
  const pause = async (): Promise<void> => {
    if (call.cancelled) throw new Error('the client disconnected');
  };
  const finish: Done<number> = (error, hash) => {
    leave();
    done(error, hash);
  };
  // Its pages arrive by promise, outside the scheduler, so only a few run at a time.
  const leave = server.largeReplies.enter(server.connectionOf(call).client, 1, () =>
    queueMicrotask(() => (call.cancelled ? finish(CANCELLED) : start())),
  );
  const start = (): void =>
    server.replica.viewCheckpoint((error, view) => {
      if (error !== undefined) {
        finish(rpcError(etcdErrorOf(error)));
        return;
      }
      look(view, pause)
        .finally(() => view.close())
        .then(
          (hash) => finish(undefined, hash),
          ({ message }: Error) => finish({ code: StatusCode.Unavailable, message }),
        );
    });
}
