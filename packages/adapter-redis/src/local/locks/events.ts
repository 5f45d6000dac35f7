import type { ByteString, ClusterTimeMs } from '@lockstep/model';
import {
  commonEnding,
  EXPIRED,
  type LockEnding,
  type LockObserver,
  type LockParty,
  RELEASED,
} from '@lockstep/replica';
import {
  type AppliedTransaction,
  type ChangeEvent,
  isTied,
  jointHoldAt,
  LOCK_WAITER_KIND,
  type LockNote,
  lockInfo,
  type StateEvent,
  type StateReader,
} from '@lockstep/state-machine';
import { databaseOf, keyspaceOf } from '../../state/keyspaces.ts';
import { decodeLockDetails } from '../../state/lock-session.ts';
import {
  isClientLock,
  lockKey,
  redissonHolders,
  splitLockKey,
} from '../../state/locks/recognize.ts';
import { noteUseAsLock, valueUseOf } from '../../state/locks/value-use.ts';
import { REDIS_PROTOCOL, type RedisEvent } from '../../state/notification.ts';
import type { RedisRecord } from '../../state/value.ts';
import { isShortened, keepsToken, wasLock } from './change.ts';
import { checksOwner, type Loss, lossOf, type Rows } from './removal.ts';
import { RevisionClock } from './revision-clock.ts';

const forced = (cause: string, reason: string): LockEnding => ({ kind: 'forced', cause, reason });

const ENDINGS: Readonly<Record<Exclude<Loss, 'unlock'>, LockEnding>> = {
  expire: EXPIRED,
  disconnect: { kind: 'expired', cause: 'disconnect' },
  release: RELEASED,
  force: { kind: 'forced', cause: 'unlock', by: 'LOCK FORCE' },
  delete: forced('delete', 'deleted by a command that did not name the owner'),
  overwrite: forced('overwrite', 'overwritten by a command that did not name the owner'),
  rename: forced('rename', 'the key was renamed or moved'),
};
const FLUSHED = forced('flush', 'the database was flushed');

const NOBODY: readonly ByteString[] = [];

/** Derives lock events from applied transactions. It keeps nothing for a plain hold. */
export class LockEvents {
  readonly clock: RevisionClock;
  /** When a write last gave a lock more time. A lock that was never renewed has no entry. */
  readonly renewedAt = new WeakMap<object, ClusterTimeMs>();
  readonly #rows: Rows;
  readonly #state: StateReader;
  readonly #observer: LockObserver;
  /** The joint holds that still wait in etcd's queue, and since when. Their grant is put off. */
  readonly #behind = new Map<string, ClusterTimeMs>();

  constructor(rows: Rows, state: StateReader, observer: LockObserver) {
    this.#rows = rows;
    this.#state = state;
    this.#observer = observer;
    this.clock = new RevisionClock(state.revision);
  }

  applied(transaction: AppliedTransaction): void {
    const { events } = transaction;
    this.clock.advance(transaction.revision, transaction.time);
    for (let i = 0; i < events.length; i++) {
      const event = events[i]!;
      if (event.kind !== 'change') this.#other(event);
      else if (this.#mayBeLock(event)) {
        const db = databaseOf.get(event.keyspace);
        if (db !== undefined) this.#change(lockKey(db, event.key), event, transaction, i);
      }
    }
    if (this.#behind.size > 0) this.#grantWaiting(transaction);
  }

  #mayBeLock({ keyspace, key, record, previous, previousNote }: ChangeEvent): boolean {
    if (previousNote !== undefined || ends(record) || ends(previous)) return true;
    return previous === undefined && isTied(this.#state, keyspace, key);
  }

  #grantWaiting({ events, time }: AppliedTransaction): void {
    for (const [key, since] of this.#behind) {
      const [db, name] = splitLockKey(key);
      const hasMoved = events.some(
        (one) => one.kind === 'change' && !one.record && one.key.startsWith(name),
      );
      if (!hasMoved) continue;
      const hold = jointHoldAt(this.#state, keyspaceOf(db), name);
      if (hold?.blocker()) continue;
      this.#behind.delete(key);
      if (hold !== undefined) this.#granted(key, time - since);
    }
  }

  /** For a lock that has a note. */
  #granted(key: string, waitedMs: number): void {
    const [db, name] = splitLockKey(key);
    const { owner, token, meta: details } = lockInfo(this.#state, keyspaceOf(db), name)!;
    const { meta, client } = decodeLockDetails(details);
    this.#observer.granted(key, owner, token, waitedMs, meta, client?.address);
  }

  #other(event: StateEvent): void {
    if (event.kind === 'adapter' && event.protocol === REDIS_PROTOCOL) {
      const payload = event.payload as RedisEvent;
      if (payload.kind !== 'queued') return;
      this.#observer.queued(lockKey(payload.db, payload.key), payload.owner, undefined);
    } else if (event.kind === 'waiter' && event.waiter.kind === LOCK_WAITER_KIND) {
      const db = databaseOf.get(event.waiter.keyspace);
      if (db === undefined || event.outcome === 'served') return;
      this.#observer.changed(lockKey(db, event.waiter.keys[0]!));
    } else if (event.kind === 'clear') {
      if (databaseOf.has(event.keyspace))
        this.#observer.reset({ keyspace: event.keyspace.id, ending: FLUSHED });
    }
  }

  #change(key: string, event: ChangeEvent, transaction: AppliedTransaction, at: number): void {
    const previous = event.previous as RedisRecord | undefined;
    const record = event.record as RedisRecord | undefined;
    const wasHeld = wasLock(event);
    const isBehind = this.#behind.size > 0 && this.#behind.has(key);
    if (wasHeld && keepsToken(event)) {
      if (isBehind) return;
      this.#sameLock(key, event, transaction, at);
      return;
    }
    if (isBehind) {
      this.#behind.delete(key);
      this.#observer.changed(key);
    } else if (wasHeld) this.#end(key, ownersOf(previous!, event.previousNote), event, transaction);
    if (record !== undefined && isClientLock(record)) {
      const use = valueUseOf(this.#state, event.key, record, false);
      for (const owner of ownersOf(record, undefined)) {
        this.#observer.granted(key, owner, record.token, undefined, undefined, undefined, use);
      }
      return;
    }
    const note = record && this.#state.lockNote(event.keyspace, event.key);
    if (note !== undefined && note.token === record!.token) {
      if (note.holds === 0) this.#observer.changed(key);
      else if (jointHoldAt(this.#state, event.keyspace, event.key)?.blocker()) {
        this.#behind.set(key, transaction.time - waitedMs(transaction, at));
        // A waiter was reported when it queued, and this transaction is another client's.
        if (transaction.events[at + 1]?.kind === 'waiter') this.#observer.changed(key);
        else this.#observer.queued(key, textOf(record!), note.token);
      } else {
        const { meta, client } = decodeLockDetails(note.meta);
        const waited = waitedMs(transaction, at);
        this.#observer.granted(key, textOf(record!), note.token, waited, meta, client?.address);
      }
    } else if (this.#observer.wantsPlainKeys) this.#observer.changed(key);
  }

  /** An extension, or a holder that joins or leaves a shared lock. */
  #sameLock(key: string, event: ChangeEvent, transaction: AppliedTransaction, at: number): void {
    const previous = event.previous as RedisRecord;
    const record = event.record as RedisRecord;
    const { previousNote: note } = event;
    if ((record.deadline === 0) !== (previous.deadline === 0)) this.#observer.changed(key);
    // Redisson's last reader removes its own field before it deletes the hash.
    const isEmptied =
      record.value.kind === 'hash' &&
      record.value.elements?.[0]?.name === 'mode' &&
      record.value.elements.length === 1;
    if (note === undefined && !isClientLock(record) && !isEmptied) {
      this.#renewed(key, event, transaction);
      for (const owner of ownersOf(previous, note))
        this.#observer.dissolved?.(key, owner, previous.token, this.#useOf(event));
      this.#observer.changed(key);
      return;
    }
    const [before, after] = [textOf(previous), textOf(record)];
    if (record.value.kind === 'string' && before === after) {
      this.#renewed(key, event, transaction);
      return;
    }
    if (note?.sharers !== undefined && after.startsWith(`${before},`)) {
      const owner = after.slice(before.length + 1);
      this.#observer.granted(key, owner, record.token, waitedMs(transaction, at));
      return;
    }
    // A shared lock's value is its owners, joined by commas.
    const former = ownersOf(previous, note);
    const present = note?.sharers === undefined ? ownersOf(record, undefined) : after.split(',');
    const staying = new Set(present);
    const left = former.filter((owner) => !staying.has(owner.split(',', 1)[0]!));
    this.#end(key, left, event, transaction);
    const known = new Set(former.flatMap((owner) => owner.split(',')));
    for (const owner of present.filter((one) => !known.has(one))) {
      this.#observer.granted(key, owner, record.token, note && waitedMs(transaction, at));
    }
    if (left.length === 0 && present.length === former.length)
      this.#renewed(key, event, transaction);
    if (note !== undefined) this.#observer.changed(key);
  }

  #renewed(key: string, event: ChangeEvent, transaction: AppliedTransaction): void {
    const previous = event.previous as RedisRecord;
    const isLonger = event.record!.deadline > previous.deadline && previous.deadline !== 0;
    const renewedAt = isLonger ? transaction.time : this.renewedAt.get(previous);
    if (renewedAt !== undefined) this.renewedAt.set(event.record!, renewedAt);
    const [owner] = ownersOf(previous, undefined);
    if (!owner) return;
    let use = this.#useOf(event);
    if (use === 'unknown' && checksOwner(this.#rows, transaction, event, owner)) use = 'lock';
    if (use === 'lock') noteUseAsLock(event.record as RedisRecord);
    const isShorter = isShortened(this.#rows, event, owner, transaction);
    this.#observer.renewed?.(key, owner, previous.token, isShorter, use);
  }

  #useOf({ key, previous, previousNote }: ChangeEvent): LockParty['valueUse'] {
    return valueUseOf(this.#state, key, previous as RedisRecord, previousNote !== undefined);
  }

  #end(
    key: string,
    owners: readonly ByteString[],
    event: ChangeEvent,
    transaction: AppliedTransaction,
  ): void {
    const { token, value } = event.previous as RedisRecord;
    const { previousNote: note } = event;
    const { time } = transaction;
    if (note?.holds === 0) {
      this.#observer.changed(key);
      return;
    }
    // Only the first holder of a shared lock has held it since its token was issued.
    const isShared = note?.sharers !== undefined || (value.kind !== 'string' && owners.length > 1);
    const heldMs = note === undefined ? this.clock.ageOf(token, time) : time - note.acquiredAt;
    const lapsed = note?.sharers?.filter(({ deadline }) => deadline <= time);
    const expired = lapsed && new Set(lapsed.map(({ owner }) => owner));
    for (const owner of owners) {
      const loss = expired?.has(owner) ? 'expire' : lossOf(this.#rows, transaction, event, owner);
      const ending = loss === 'unlock' ? commonEnding(transaction)! : ENDINGS[loss];
      let use = this.#useOf(event);
      if (use === 'unknown' && loss === 'release') {
        // A single command that deletes the key is a `release` only if it checks the owner.
        const isPlain = event.record === undefined && 'argv' in (transaction.args as object);
        if (isPlain || checksOwner(this.#rows, transaction, event, owner)) use = 'lock';
      }
      this.#observer.ended(key, owner, token, isShared ? undefined : heldMs, ending, use);
    }
  }
}

/** Whether the record has a deadline or a lease. */
const ends = (record: ChangeEvent['record']): boolean =>
  record !== undefined && (record.deadline !== 0 || record.lease !== 0);

const textOf = ({ value }: RedisRecord): ByteString => (value.kind === 'string' ? value.text : '');

function ownersOf({ value }: RedisRecord, note: LockNote | undefined): readonly ByteString[] {
  if (note?.sharers !== undefined) return note.sharers.map(({ owner }) => owner);
  if (value.kind === 'string') return [value.text];
  return note?.holds === 0 ? NOBODY : redissonHolders(value);
}

/** A grant to a waiter is followed directly by the event that serves it. */
function waitedMs({ events, time }: AppliedTransaction, grantAt: number): number {
  const next = events[grantAt + 1];
  return next?.kind === 'waiter' && next.outcome === 'served' ? time - next.waiter.since : 0;
}
