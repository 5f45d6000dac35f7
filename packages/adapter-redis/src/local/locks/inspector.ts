import type { ByteString, Token } from '@lockstep/model';
import type { LockInspector, LockObserver, LockParty, LockSummary } from '@lockstep/replica';
import type { BoundPlace } from '@lockstep/state-machine';
import {
  type AppliedTransaction,
  encodeForcedRelease,
  ForcedRelease,
  jointHoldAt,
  type LiveRecord,
  lockInfo,
  lockQueue,
  type StateReader,
} from '@lockstep/state-machine';
import { keyspaceOf, redisKeyspaces } from '../../state/keyspaces.ts';
import { decodeLockDetails } from '../../state/lock-session.ts';
import {
  FORCED_RELEASE,
  isClientLock,
  lockKey,
  lockOwner,
  redissonHolders,
  splitLockKey,
} from '../../state/locks/recognize.ts';
import { valueUseOf } from '../../state/locks/value-use.ts';
import type { ScanIndex } from '../../state/scan.ts';
import type { RedisRecord } from '../../state/value.ts';
import { LockEvents } from './events.ts';
import type { Rows } from './removal.ts';

/** `3:job` names the key `job` of database 3. Undefined for a name without a database. */
function databaseIn(name: ByteString): number | undefined {
  const db = Number(/^(0|[1-9]\d?):/.exec(name)?.[1]);
  return db < redisKeyspaces.length ? db : undefined;
}

function millisecondsLeft(
  state: StateReader,
  record: LiveRecord,
  clusterMs: number,
): number | undefined {
  const lease = record.lease === 0 ? undefined : state.lease(record.lease);
  const deadlines = [record.deadline, lease?.deadline ?? 0].filter((deadline) => deadline !== 0);
  if (deadlines.length === 0) return undefined;
  return Math.max(0, Math.min(...deadlines) - clusterMs);
}

/** Locks of the LOCK commands, SET NX locks and Redisson's hashes, in all databases. */
export class RedisLockInspector implements LockInspector {
  readonly #state: StateReader;
  readonly #events: LockEvents;

  constructor(rows: Rows, state: StateReader, observer: LockObserver) {
    this.#state = state;
    this.#events = new LockEvents(rows, state, observer);
  }

  applied(transaction: AppliedTransaction): void {
    this.#events.applied(transaction);
  }

  *keys(withPlainKeys: boolean): Iterable<string | undefined> {
    for (const [db, keyspace] of redisKeyspaces.entries()) {
      for (const [key, record] of this.#state.eachRecord(keyspace)) {
        const owner = this.#ownerOf(db, key, record, withPlainKeys);
        yield owner === undefined ? undefined : lockKey(db, key);
      }
    }
  }

  *contended(): Iterable<string> {
    for (const [db, keyspace] of redisKeyspaces.entries()) {
      for (const key of this.#state.contendedKeys(keyspace)) yield lockKey(db, key);
    }
  }

  nameOf(joined: string): ByteString {
    const [db, key] = splitLockKey(joined);
    return db === 0 && databaseIn(key) === undefined ? key : `${db}:${key}`;
  }

  keyOf(name: ByteString): string {
    const db = databaseIn(name);
    return db === undefined ? name : lockKey(db, name.slice(name.indexOf(':') + 1));
  }

  placeOf(joined: string): BoundPlace {
    const [db, location] = splitLockKey(joined);
    return { keyspace: keyspaceOf(db).id, location };
  }

  keyAt({ keyspace, location }: BoundPlace): string {
    const db = redisKeyspaces.findIndex(({ id }) => id === keyspace);
    return lockKey(db, location);
  }

  countsAt({ keyspace: id, location }: BoundPlace): { held: number; waiters: number } {
    const keyspace = redisKeyspaces.find((one) => one.id === id)!;
    const state = this.#state;
    const isHeld =
      state.lockNote(keyspace, location) || isClientLock(state.get(keyspace, location));
    return { held: isHeld ? 1 : 0, waiters: lockQueue(state, keyspace, location).length };
  }

  summary(joined: string, clusterMs: number, withPlainKeys: boolean): LockSummary | undefined {
    const [db, key] = splitLockKey(joined);
    const state = this.#state;
    const keyspace = keyspaceOf(db);
    const record = state.get(keyspace, key);
    const owner = record && this.#ownerOf(db, key, record, withPlainKeys);
    if (record === undefined || owner === undefined) return undefined;
    const waiters = state.waiterCount(keyspace, key);
    const joint = jointHoldAt(state, keyspace, key);
    if (joint?.blocker())
      return { owner: '', token: 0, leaseMsLeft: undefined, waiters: waiters + 1 };
    return {
      owner,
      token: record.token,
      leaseMsLeft: millisecondsLeft(state, joint?.queued.lease ? joint.queued : record, clusterMs),
      waiters,
      closed: state.lockNote(keyspace, key)?.holds === 0,
    };
  }

  holders(joined: string, clusterMs: number): LockParty[] {
    const summary = this.summary(joined, clusterMs, true);
    if (summary === undefined || summary.closed || summary.token === 0) return [];
    const { owner, token, leaseMsLeft } = summary;
    const [db, key] = splitLockKey(joined);
    const note = this.#state.lockNote(keyspaceOf(db), key);
    const record = this.#state.get(keyspaceOf(db), key)!;
    const renewedAt = this.#events.renewedAt.get(record);
    const renewedMsAgo = renewedAt === undefined ? undefined : Math.max(0, clusterMs - renewedAt);
    if (note?.sharers !== undefined) {
      return note.sharers
        .filter(({ deadline }) => deadline > this.#state.time)
        .map((one) => ({
          ...one,
          token,
          leaseMsLeft: Math.max(0, one.deadline - clusterMs),
          // The key ends with its last holder, so only that one can have given it more time.
          renewedMsAgo: one.deadline === record.deadline ? renewedMsAgo : undefined,
        }));
    }
    const { value } = record;
    const lease = jointHoldAt(this.#state, keyspaceOf(db), key)?.queued.lease || record.lease;
    const readers = value.kind === 'string' ? [] : redissonHolders(value);
    if (readers.length > 1)
      return readers.map((one) => ({ owner: one, token, leaseMsLeft, renewedMsAgo }));
    const ageMs = note ? clusterMs - note.acquiredAt : this.#events.clock.ageOf(token, clusterMs);
    const { id, handle: leaseHandle, ttlMs } = this.#state.lease(lease) ?? {};
    // A key does not store its TTL. It is the time from the key's last write to its deadline.
    const writtenMsAgo = this.#events.clock.ageOf(record.modRevision, clusterMs);
    const leaseTtlMs =
      ttlMs ??
      (writtenMsAgo === undefined || record.deadline === 0
        ? undefined
        : record.deadline - clusterMs + writtenMsAgo);
    const identifier = (note && decodeLockDetails(note.meta).meta) || undefined;
    const valueUse = valueUseOf(this.#state, key, record, note !== undefined);
    // No spread: V8 would give each result a hidden class, which only a full collection frees.
    return [
      {
        owner,
        token,
        ageMs,
        identifier,
        valueUse,
        lease: id?.toString(),
        leaseMsLeft,
        leaseHandle,
        leaseTtlMs,
        renewedMsAgo,
      },
    ];
  }

  queue(joined: string, clusterMs: number, limit: number): LockParty[] {
    const [db, key] = splitLockKey(joined);
    const [state, keyspace] = [this.#state, keyspaceOf(db)];
    const waiters = lockQueue(state, keyspace, key, limit).map(({ owner, waiter }) => ({
      owner,
      ageMs: Math.max(0, clusterMs - waiter.since),
    }));
    if (!jointHoldAt(state, keyspace, key)?.blocker()) return waiters;
    const { owner, acquiredAt } = lockInfo(state, keyspace, key)!;
    return [{ owner, ageMs: Math.max(0, clusterMs - acquiredAt) }, ...waiters].slice(0, limit);
  }

  counts(): { held: number; waiters: number } {
    const total = { held: 0, waiters: 0 };
    for (const keyspace of redisKeyspaces) {
      const { notes, waiters } = this.#state.lockCounts(keyspace);
      total.held += notes + this.#state.index<ScanIndex>(keyspace).clientLocks;
      total.waiters += waiters;
    }
    return total;
  }

  releaseCommand(joined: string, tokens: readonly Token[], by: string, reason: string): Uint8Array {
    const [db, key] = splitLockKey(joined);
    const holders = tokens.map((token) => ({ key: String.fromCharCode(db) + key, token }));
    return encodeForcedRelease(FORCED_RELEASE, new ForcedRelease(holders, by, reason));
  }

  /** Returns undefined if the record is not a lock. */
  #ownerOf(
    db: number,
    key: ByteString,
    record: RedisRecord,
    withPlainKeys: boolean,
  ): ByteString | undefined {
    const { value } = record;
    const note = this.#state.lockNote(keyspaceOf(db), key);
    if (note?.holds === 0) return '';
    if (note !== undefined || isClientLock(record)) {
      return value.kind === 'string' ? value.text : redissonHolders(value)[0];
    }
    return withPlainKeys ? lockOwner(this.#state, keyspaceOf(db), key, record) : undefined;
  }
}
