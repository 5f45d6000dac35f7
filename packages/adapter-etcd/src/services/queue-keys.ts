import {
  BinaryWriter,
  type ByteString,
  NameMap,
  type Revision,
  writeCommandHead,
} from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import { Compare_CompareResult, Compare_CompareTarget } from '../gen/rpc.ts';
import { LeaderMonitor } from '../local/leader-monitor.ts';
import type { EtcdServer } from '../local/server.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { MEMBER } from '../state/auth/records.ts';
import type { EtcdRecord } from '../state/keyspace.ts';
import { writeTxn } from '../state/operation.ts';
import { keyBytes } from './replies.ts';

const REVISIONS_MAX = 4096;

function remember(revisions: Set<Revision>, revision: Revision): void {
  if (revisions.add(revision).size > REVISIONS_MAX)
    revisions.delete(revisions.values().next().value!);
}

/** What this member's Lock and Campaign calls know of one contender's key. */
export class QueueKey {
  calls = 0;
  /** The key as the last of those calls put it. */
  written: EtcdRecord | undefined;
  /** No call, on any member, has been granted the lock with that key. */
  isUnused = false;
}

/**
 * Calls with one name and lease share a key, and a retry can be on any member. So a call puts
 * the key, and the last call to leave deletes an unused key only if no call has put it since.
 */
export class QueueKeys {
  readonly leader: LeaderMonitor;
  readonly #keys = new NameMap<QueueKey>();
  /** The mod revisions that the newest clean-ups expect. A put can get in before its clean-up. */
  readonly #cleanUps = new Set<Revision>();
  /** The mod revisions of the newest grants. No member deletes a key that was granted. */
  readonly #grants = new Set<Revision>();

  constructor(server: EtcdServer) {
    this.leader = new LeaderMonitor(server);
  }

  join(key: ByteString): QueueKey {
    const shared = this.#keys.get(key) ?? new QueueKey();
    this.#keys.set(key, shared);
    shared.calls++;
    return shared;
  }

  /** A call has put the key, perhaps after it has left. `replaced` is 0 for a new key. */
  put(key: ByteString, record: EtcdRecord, replaced: Revision, isFirst: boolean, flow: Flow): void {
    const shared = this.join(key);
    const wasUnused =
      shared.written?.modRevision === replaced ? shared.isUnused : this.#cleanUps.has(replaced);
    shared.isUnused = replaced === 0 || !isFirst || wasUnused;
    shared.written = record;
    this.leave(key, flow);
  }

  granted(shared: QueueKey): void {
    shared.isUnused = false;
    if (shared.written !== undefined) remember(this.#grants, shared.written.modRevision);
  }

  wasGranted({ modRevision }: EtcdRecord): boolean {
    return this.#grants.has(modRevision);
  }

  leave(key: ByteString, flow: Flow): void {
    const shared = this.#keys.get(key)!;
    if (--shared.calls > 0) return;
    this.#keys.delete(key);
    if (!shared.isUnused) return;
    const { modRevision } = shared.written!;
    remember(this.#cleanUps, modRevision);
    const range = { key: keyBytes(key), rangeEnd: Buffer.alloc(0) };
    const isUnchanged = {
      ...range,
      result: Compare_CompareResult.EQUAL,
      target: Compare_CompareTarget.MOD,
      modRevision,
    };
    const success = [{ requestDeleteRange: { ...range, prevKv: false } }];
    // Delete as the member, since the client's token may have expired.
    const writer = writeCommandHead(new BinaryWriter(128), ProcedureId.Txn, 1, MEMBER);
    writeTxn(writer, { compare: [isUnchanged], success, failure: [] });
    flow.cleanUp(writer.take());
  }
}

const byServer = new WeakMap<EtcdServer, QueueKeys>();

export function queueKeysOf(server: EtcdServer): QueueKeys {
  const keys = byServer.get(server) ?? new QueueKeys(server);
  byServer.set(server, keys);
  return keys;
}
