import { type ByteString, invariant, NameMap, probe, SINCE, type Token } from '@lockstep/model';
import type {
  AnyKeyspace,
  ChangeEvent,
  LiveRecord,
  PlaceKind,
  UnservedClaim,
  Waiter,
} from '../contract.ts';
import { isClosed } from '../lock/closed-lock.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { claimantOf, decodeClaim, LOCK_WAITER_KIND } from '../records/lock-claim.ts';
import type { BridgePart } from '../transaction/parts.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import {
  BINDINGS,
  type BridgedLock,
  bindingIndex,
  bridgedLock,
  type LockPlace,
} from './bindings.ts';
import { closeHead, type Delay, delayByRule, isClosedAt } from './delays.ts';
import {
  type BridgeContender,
  belongsTo,
  type ContenderId,
  contenderOf,
  headOf,
  lockPlaceAt,
  parseQueueKey,
  QUEUE,
  type QueueEntry,
  queuedNames,
  Role,
} from './queue.ts';
import {
  dequeue,
  enqueue,
  kindOf,
  mirroredOwner,
  mirrorHead,
  shortened,
  takeOver,
} from './queue-writes.ts';
import { BridgeRefusal, Cause, unservedClaim } from './refusals.ts';
import {
  ANYONE,
  dropSilentTurns,
  dropTurns,
  queueTurn,
  reservedTurn,
  turnMissed,
  turnTaken,
} from './turns.ts';
import { noteUse } from './users.ts';

/** What clearing a keyspace costs of the budget, for each bridged lock that has contenders. */
const CLEARED_LOCK_STEPS = 40;

/** A record at a bridged place that the transaction has changed, with its earlier state. */
interface Touched extends LockPlace {
  readonly kind: PlaceKind;
  readonly key: ByteString;
  readonly isMirror: boolean;
  readonly before: LiveRecord | undefined;
  readonly wasClosed: boolean;
}

/**
 * Updates the queues of bridged locks after a transaction has changed their places. See
 * docs/internals/bridge.md.
 */
export class BridgeWrites implements BridgePart {
  readonly #tx: MachineTransaction;
  readonly #bindings: KeyspaceTable;
  /** Events below this index have been processed, or were caused by the bridge itself. */
  #seen = 0;
  /** False for expiries and system commands, which cannot be undone. */
  #mayRefuse = true;
  /** Work that is deferred to the end of the transaction, in order. */
  #deferred: (() => void)[] = [];
  /** Locks whose head may have changed. */
  #dirty = new NameMap<BridgedLock>();

  /** Tickets that this transaction gave to clients' records. */
  #issuedTickets: NameMap<true> | undefined;
  /** The claimant of this transaction's attempt, by lock name. */
  #claimants: NameMap<ByteString> | undefined;
  /** The keys that their holders renew in this transaction. */
  #renewed: NameMap<true> | undefined;

  constructor(tx: MachineTransaction) {
    this.#tx = tx;
    this.#bindings = tx.store.table(BINDINGS);
  }

  begin(): void {
    this.#seen = 0;
    this.#issuedTickets = undefined;
    this.#claimants = undefined;
    this.#renewed = undefined;
    if (this.#deferred.length > 0) this.#deferred = [];
  }

  get isActive(): boolean {
    return this.#bindings.generation.slots.size !== 0;
  }

  get isStrict(): boolean {
    return this.isActive && this.#tx.featureLevel >= SINCE.strictBridges;
  }

  attempts(keyspace: AnyKeyspace, key: ByteString, claimant: ByteString): void {
    const tx = this.#tx;
    const lockPlace = this.#requestedPlace(keyspace, key);
    if (lockPlace === undefined || this.#claimants?.has(lockPlace.lock.name)) return;
    const { lock, place } = lockPlace;
    this.#claimants = (this.#claimants ?? new NameMap()).set(lock.name, shortened(claimant));
    const turn = reservedTurn(tx, lockPlace, this.#claimantAt(lockPlace));
    const kind = kindOf(tx, lock, place);
    if (turn === undefined || kind.form !== 'key') return;
    if (tx.events.slice(this.#seen).some((event) => !('isOptional' in event))) return;
    // The turn is reserved for another client. A script reads the key before it writes, so the key
    // must look taken. `mirrorHead` deletes this mirror at the end of the transaction.
    probe('bridged turn kept for its claimant');
    kind.putMirror(tx, key, mirroredOwner(tx, lock, turn), turn.deadline);
    this.acceptChanges();
    this.#deferred.push(() => this.#dirty.set(lock.name, lock));
  }

  /**
   * The bridged place at this key, unless the tenant may not write the key. Deferred requests run
   * after the tenant's writes were checked, so that check would not catch them.
   */
  #requestedPlace(keyspace: AnyKeyspace, key: ByteString): LockPlace | undefined {
    const lockPlace = lockPlaceAt(this.#tx, keyspace, key);
    const isForeign = lockPlace && this.#tx.tenant?.mayRecord('write', keyspace, key) === false;
    return isForeign ? undefined : lockPlace;
  }

  #claimantAt({ lock }: LockPlace): ByteString {
    return this.#claimants?.get(lock.name) ?? ANYONE;
  }

  refused(keyspace: AnyKeyspace, key: ByteString, mayBeRelease = false): void {
    const tx = this.#tx;
    const lockPlace = this.#requestedPlace(keyspace, key);
    if (lockPlace === undefined) return;
    this.#deferred.push(() => queueTurn(tx, lockPlace, this.#claimantAt(lockPlace), mayBeRelease));
    this.watched(keyspace, key);
  }

  watched(keyspace: AnyKeyspace, key: ByteString): void {
    const lockPlace = this.isStrict ? this.#requestedPlace(keyspace, key) : undefined;
    if (lockPlace !== undefined) this.#deferred.push(() => noteUse(this.#tx, lockPlace));
  }

  renews(keyspace: AnyKeyspace, key: ByteString): void {
    if (!this.isStrict) return;
    this.#renewed = (this.#renewed ?? new NameMap<true>()).set(`${keyspace.id}:${key}`, true);
  }

  keepsTicket(keyspace: AnyKeyspace, key: ByteString): boolean {
    if (!this.#renewed?.has(`${keyspace.id}:${key}`)) return false;
    return lockPlaceAt(this.#tx, keyspace, key) !== undefined && !isClosed(this.#tx, keyspace, key);
  }

  evict(keyspace: AnyKeyspace, key: ByteString, delayMs = 0): void {
    const lockPlace = this.#requestedPlace(keyspace, key);
    if (lockPlace === undefined) return;
    const ticket = headOf(this.#tx, lockPlace.lock.name)?.ticket;
    const delay =
      delayMs > 0 && this.isStrict ? { place: lockPlace.place, ms: delayMs } : undefined;
    this.#deferred.push(() => this.#evict(lockPlace.lock, ticket, delay));
  }

  reject(claim: UnservedClaim): never {
    probe('bridged claim rejected');
    throw new BridgeRefusal(claim);
  }

  rejectIfStrict(claim: UnservedClaim): void {
    if (this.isStrict) this.reject(claim);
  }

  /** False unless that ticket is at the head of the lock's queue. */
  evictHead(name: ByteString, ticket: Token): boolean {
    const lock = bridgedLock(this.#tx, name);
    if (lock === undefined || headOf(this.#tx, name)?.ticket !== ticket) return false;
    this.#deferred.push(() => this.#evict(lock, ticket));
    return true;
  }

  waiterChanged(waiter: Waiter): void {
    if (waiter.kind !== LOCK_WAITER_KIND) return;
    const lockPlace = lockPlaceAt(this.#tx, waiter.keyspace, waiter.keys[0]!);
    if (lockPlace !== undefined) this.#deferred.push(() => this.#followWaiter(lockPlace, waiter));
  }

  ticketFor(keyspace: AnyKeyspace, key: ByteString): Token | undefined {
    if (this.#tx.registry.placeKind(keyspace.id)?.form !== 'key') return undefined;
    const lockPlace = lockPlaceAt(this.#tx, keyspace, key);
    const head = lockPlace && headOf(this.#tx, lockPlace.lock.name);
    if (head === undefined || !belongsTo(head, lockPlace!.place)) return head?.ticket;
    const id = `${keyspace.id}:${head.ticket}:${key}`;
    if (head.role === Role.Record || this.#issuedTickets?.has(id)) return undefined;
    this.#issuedTickets = (this.#issuedTickets ?? new NameMap<true>()).set(id, true);
    return head.ticket;
  }

  /** A restore ends all turns, because the old cluster may have granted their tickets. */
  revisionJumped(): void {
    if (this.isActive) this.#deferred.push(() => this.#dropTurns());
  }

  /** Marks the changes so far as the bridge's own, so that they are not checked as claims. */
  acceptChanges(): void {
    this.#seen = this.#tx.events.length;
  }

  finish(mayRefuse: boolean): void {
    const tx = this.#tx;
    this.#mayRefuse = mayRefuse;
    do {
      this.#settle();
      tx.waiterWrites.serve();
    } while (this.#seen < tx.events.length || this.#deferred.length > 0);
  }

  #settle(): void {
    const tx = this.#tx;
    if (this.#dirty.size > 0) this.#dirty = new NameMap();
    const touched = new NameMap<Touched>();
    const cleared = new Set<AnyKeyspace>();
    for (const event of tx.events.slice(this.#seen)) {
      if (event.kind === 'change') this.#note(event, touched);
      else if (event.kind === 'clear') cleared.add(event.keyspace);
    }
    for (const keyspace of cleared) this.#cleared(keyspace);
    const changes = [...touched.values()];
    for (const change of changes) this.#checkMirror(change);
    if (this.#mayRefuse) for (const change of changes) this.#checkRecord(change);
    for (const change of changes) this.#leave(change);
    for (const change of changes) this.#join(change);
    for (const request of this.#deferred.splice(0)) request();
    for (const lock of this.#dirty.values()) mirrorHead(tx, lock);
    this.acceptChanges();
  }

  #note(
    { keyspace, key, previous: before, previousNote }: ChangeEvent,
    touched: NameMap<Touched>,
  ): void {
    const tx = this.#tx;
    if (keyspace === QUEUE) this.#turnExpired(key, before);
    const kind = tx.registry.placeKind(keyspace.id);
    const located =
      kind?.form === 'queue' ? kind.locate(key, tx) : { location: key, isMirror: false };
    if (kind === undefined || located === undefined) return;
    const lockPlace = bindingIndex(tx).placeAt(keyspace.id, located.location);
    const id = `${keyspace.id}:${key}`;
    if (lockPlace === undefined || !kind.isLocation(located.location) || touched.has(id)) return;
    const isMirror =
      kind.form === 'queue'
        ? located.isMirror
        : before !== undefined && !contenderOf(tx, lockPlace.lock.name, recordId(lockPlace, key));
    const wasClosed =
      kind.form === 'key' &&
      before !== undefined &&
      (kind.isDelay?.(before) ?? previousNote?.holds === 0);
    touched.set(id, { ...lockPlace, kind, key, isMirror, before, wasClosed });
  }

  #turnExpired(key: ByteString, record: LiveRecord | undefined): void {
    const { name, ticket } = parseQueueKey(key);
    const lock = bridgedLock(this.#tx, name);
    invariant(lock !== undefined, 'a turn has outlived its bridge');
    probe('bridged turn unused');
    const turn = { ...(record!.value as QueueEntry), ticket, deadline: 0 };
    if (this.isStrict) turnMissed(this.#tx, lock, turn);
    else {
      dequeue(this.#tx, lock, turn);
      dropSilentTurns(this.#tx, { lock, place: turn.place });
    }
    this.#dirty.set(name, lock);
  }

  /** After a keyspace is cleared, its holders leave their queues and its mirrors are rewritten. */
  #cleared(keyspace: AnyKeyspace): void {
    const tx = this.#tx;
    if (tx.registry.placeKind(keyspace.id) === undefined) return;
    for (const name of [...queuedNames(tx)]) {
      const lock = bridgedLock(tx, name)!;
      const head = headOf(tx, name)!;
      if (this.#mayRefuse) tx.spend(CLEARED_LOCK_STEPS);
      const isGone = head.role === Role.Record && lock.places[head.place]!.keyspace === keyspace.id;
      if (isGone) dequeue(tx, lock, head);
      this.#dirty.set(name, lock);
    }
  }

  #checkMirror(change: Touched): void {
    if (!change.isMirror) return;
    this.#refuse(change, change.key, Cause.Mirror);
    this.#dirty.set(change.lock.name, change.lock);
  }

  #checkRecord(change: Touched): void {
    const { lock, kind, key, before } = change;
    const record = this.#tx.get(kind.keyspace, key);
    if (record === undefined || kind.form !== 'key' || isClosedAt(this.#tx, kind, key)) return;
    const cause = change.wasClosed ? Cause.Closed : kind.objection?.(record, before);
    if (cause !== undefined) this.rejectIfStrict(unservedClaim(lock.name, kind, key, cause));
  }

  #leave(change: Touched): void {
    const tx = this.#tx;
    const { lock, kind, key, before } = change;
    const contender = contenderOf(tx, lock.name, recordId(change, key));
    if (contender === undefined) return;
    const record = tx.get(kind.keyspace, key);
    const delay = this.#delayAfterLoss(change, contender, record);
    if (delay !== undefined) {
      this.#evict(lock, contender.ticket, delay);
      return;
    }
    // A record with the same token keeps its position. So does a lock that a delay has closed,
    // although closing gave it a new token.
    if (
      record !== undefined &&
      (record.token === before?.token || isClosed(tx, kind.keyspace, key))
    ) {
      return;
    }
    dequeue(tx, lock, contender);
    this.#dirty.set(lock.name, lock);
  }

  /** A delay follows only a holder that an expiry or a system command removed, not a release. */
  #delayAfterLoss(
    { lock, kind, key, wasClosed }: Touched,
    contender: BridgeContender,
    record: LiveRecord | undefined,
  ): Delay | undefined {
    const tx = this.#tx;
    if (this.#mayRefuse || !this.isStrict || wasClosed) return undefined;
    if (record !== undefined && !isClosedAt(tx, kind, key)) return undefined;
    if (headOf(tx, lock.name)!.ticket !== contender.ticket) return undefined;
    return delayByRule(tx, lock, record === undefined ? 0 : record.deadline - tx.time);
  }

  /**
   * Queues a client's record that is not in the queue yet. `#leave` has run for all changes, so a
   * record that was deleted or got a new token has already lost its old position.
   *
   * Invariants:
   * - Every record that claims the lock is in the queue. A record that cannot be queued undoes
   *   the transaction, or is deleted if the transaction cannot be undone.
   * - A record's ticket is its token, and a new ticket is above all others in the queue. Only the
   *   head holds the lock, so tokens rise in the order of the grants.
   * - At a single-key place, having the record means holding the lock. So that record is the head:
   *   either the queue was empty, or the record replaces the turn or waiter that was the head.
   * - Each contender is one holder. A shared lock is never queued.
   */
  #join(change: Touched): void {
    const tx = this.#tx;
    const { lock, kind, key, place } = change;
    const claim = recordId(change, key);
    if (change.isMirror || contenderOf(tx, lock.name, claim) !== undefined) return;
    const record = tx.get(kind.keyspace, key);
    const head = headOf(tx, lock.name);
    const isReserved = reservedTurn(tx, change, this.#claimantAt(change)) !== undefined;
    // The head is a turn or a waiter that leaves this key free, and this client may take it.
    const isItsTurn =
      head !== undefined && belongsTo(head, place) && head.role !== Role.Record && !isReserved;
    this.#dirty.set(lock.name, lock);
    if (record === undefined) {
      if (isReserved && change.before === undefined) this.#refuse(change, key, Cause.OutOfTurn);
      // The client took and released the key within this transaction. That uses up the turn, so
      // that its ticket is not granted twice.
      if (isItsTurn && head.role === Role.Turn && change.before === undefined) {
        dequeue(tx, lock, head);
        turnTaken(tx, change, head, this.#claimantAt(change));
      }
      return;
    }
    const owner = kind.ownerOf(tx, key);
    const isShared = tx.lockNote(kind.keyspace, key)?.sharers !== undefined;
    // `ticketFor` gave the record the head's ticket as its token when the record was created.
    if (!isShared && isItsTurn && record.token === head.ticket) {
      takeOver(tx, lock, head, claim, owner);
      if (head.role !== Role.Turn) return;
      probe('bridged turn taken');
      turnTaken(tx, change, head, this.#claimantAt(change));
      return;
    }
    // Any other record joins the tail. Clients at a queue place decide for themselves who is next,
    // so they must sort it last too.
    const isLast = kind.form === 'queue' ? (kind.isNewest?.(tx, key) ?? true) : !head;
    if (!isShared && isLast && enqueue(tx, lock, claim, record.token, owner)) return;
    const notLast = kind.form === 'queue' ? Cause.NotLast : Cause.OutOfTurn;
    this.#refuse(change, key, isShared ? Cause.Shared : isLast ? Cause.NoMirror : notLast);
    // Reached only if the transaction cannot be undone.
    kind.remove(tx, key);
  }

  #followWaiter({ lock, place }: LockPlace, waiter: Waiter): void {
    const tx = this.#tx;
    const asked = decodeClaim(waiter.args);
    const claim: ContenderId = { place, role: Role.Waiter, key: claimantOf(asked) };
    const isWaiting = tx.lockWaiter(waiter.keyspace, waiter.keys[0]!, claim.key) !== undefined;
    const contender = contenderOf(tx, lock.name, claim);
    this.#dirty.set(lock.name, lock);
    if (contender !== undefined && !isWaiting) dequeue(tx, lock, contender);
    if (contender !== undefined || !isWaiting) return;
    if (!asked.shared && enqueue(tx, lock, claim, tx.takeRevision(), asked.owner)) return;
    this.#refuse({ lock, place }, waiter.keys[0]!, asked.shared ? Cause.Shared : Cause.NoMirror);
  }

  #dropTurns(): void {
    const tx = this.#tx;
    for (const name of [...queuedNames(tx)]) {
      const lock = bridgedLock(tx, name)!;
      dropTurns(tx, lock);
      this.#dirty.set(name, lock);
    }
  }

  #evict(lock: BridgedLock, ticket: Token | undefined, delay?: Delay): void {
    const tx = this.#tx;
    const head = headOf(tx, lock.name);
    if (head === undefined || head.ticket !== ticket) return;
    const isRemoved =
      head.role !== Role.Record || kindOf(tx, lock, head.place).remove(tx, head.key);
    if (!isRemoved) this.#refuse({ lock, place: head.place }, head.key, Cause.HasChildren);
    else if (delay === undefined) dequeue(tx, lock, head);
    else closeHead(tx, lock, head, delay);
    this.#dirty.set(lock.name, lock);
  }

  /** Throws BridgeRefusal, unless the transaction cannot be undone. */
  #refuse({ lock, place }: LockPlace, key: ByteString, cause: string): void {
    probe('bridged change refused');
    if (!this.#mayRefuse) return;
    throw new BridgeRefusal(unservedClaim(lock.name, kindOf(this.#tx, lock, place), key, cause));
  }
}

const recordId = ({ place }: LockPlace, key: ByteString): ContenderId => ({
  place,
  role: Role.Record,
  key,
});
