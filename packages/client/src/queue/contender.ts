// etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
// holds, and that revision is its token. Keys only join at the tail of the queue, so a contender
// that has reached the head stays there for as long as its key exists.
// A claim of several names joins all queues in one transaction. Any two contenders then have the
// same order in every queue, so none can wait for each other.
import { clock } from '../async/clock.ts';
import type { Signal } from '../async/trigger.ts';
import { type Cleanup, waitFor } from '../async/wait.ts';
import { isRefusal } from '../connection/failure.ts';
import { LockBusyError, UnreachableError } from '../errors.ts';
import {
  createdAt,
  idOf,
  JOIN,
  type KeyRange,
  type KeyValue,
  LEASE_NOT_FOUND,
  NEWEST_FIRST,
  type Operation,
  type TxnRequest,
  type TxnResponse,
  type WatchEvent,
} from '../etcd.ts';
import {
  type Addition,
  blockedByData,
  blockersOf,
  type Claim,
  contendersIn,
  depthOf,
  isData,
  isExclusive,
  queueOf,
  WIDER,
} from './claim.ts';
import { noteWait } from './deadlocks.ts';
import { Place, type QueueContext } from './place.ts';

/** Joining pauses this long while renewals are backlogged, so that existing holds are not lost. */
const YIELD_MS = 250;
/** A waiter reads its keys before it holds. It watches them only to queue again sooner. */
const WATCH_AFTER_MS = 1000;

interface Position {
  /** For each name, the nearest older contenders. */
  readonly ahead: readonly (readonly KeyValue[])[];
  readonly revision: number;
  /** Thrown once no contender is ahead. Until then, a holder may yet delete the key. */
  readonly refusal: Error | undefined;
}

/** One attempt to reach the head of the queues. */
export class Contender {
  readonly #context: QueueContext;
  readonly #claim: Claim;
  readonly #signal: Signal;
  readonly #giveUpAt: number;
  readonly #queues: readonly Required<KeyRange>[];
  #place: Place | undefined;
  /** How many keys of a queue are read. It grows if those of nested locks fill the reply. */
  #limit: number;

  constructor(context: QueueContext, claim: Claim, signal: Signal, giveUpAt: number) {
    this.#context = context;
    this.#claim = claim;
    this.#signal = signal;
    this.#giveUpAt = giveUpAt;
    this.#queues = claim.names.map(queueOf);
    this.#limit = depthOf(claim) + 1;
  }

  /** Returns undefined if a key or the lease was lost before the grant. */
  async acquire(): Promise<Place | undefined> {
    const claim = this.#claim;
    try {
      let position = await this.#join();
      const place = this.#place!;
      let dueAt: number | undefined;
      let mustAskAgain = false;
      while (isIntact(place)) {
        const blockers = position?.ahead.map((older) => blockersOf(claim, older));
        const busy = place.isFirst ? -1 : blockers?.findIndex(({ length }) => length > 0);
        if (busy !== undefined && busy >= 0 && clock.now() >= this.#giveUpAt) {
          throw new LockBusyError(claim.names[busy]!, claim.waitMs);
        }
        if (!place.lease.isSafe) {
          await this.#confirmation(place, () => place.lease.isSafe);
          dueAt = undefined;
          place.isFirst = false;
          position = undefined;
        } else if (busy === undefined) position = await this.#look(place);
        else if (busy >= 0) {
          await this.#change(place, busy, blockers![busy]!, position!);
          place.lease.prepare();
          position = undefined;
          mustAskAgain = claim.jointOwner !== undefined;
        } else if (mustAskAgain) {
          // The member refuses if a bridge stood for the Redis lock, and was removed meanwhile.
          mustAskAgain = false;
          const { createRevision } = await this.#joinJointly(place);
          if (createRevision !== place.token) place.removed = claim.names[0];
        } else {
          if (position?.refusal) throw position.refusal;
          place.isFirst = isExclusive(claim);
          // The time is fixed, so that slow renewals cannot put the hold off for ever.
          dueAt ??= clock.now();
          if (place.lease.freshen(dueAt)) return place;
          await this.#confirmation(place, () => !place.lease.isSafe || place.lease.freshen(dueAt!));
        }
      }
    } catch (error) {
      if (isRefusal(error, LEASE_NOT_FOUND)) this.#place?.lease.gone();
      else {
        void this.#place?.leave();
        throw error;
      }
    }
    await this.#place?.leave();
    return undefined;
  }

  /** Returns undefined if the queues must be read again. */
  async #join(): Promise<Position | undefined> {
    const { connection, joins, renewals } = this.#context;
    const { names, waitMs, rider } = this.#claim;
    const [signal, since] = [this.#signal, clock.now()];
    const turn = joins.enter(signal);
    if (turn) await turn;
    try {
      if (renewals.isBehind) await waitFor(YIELD_MS, signal);
      const place = new Place(this.#context, this.#claim);
      this.#place = place;
      if (place.lease.isGranted) place.lease.prepare();
      else await place.lease.grant({ signal, since });
      const { revision } = connection;
      const options = { signal, since, onUnanswered: place.joinWasUnanswered };
      const adopt = (own: KeyValue): undefined => {
        place.joined(own.createRevision);
        // A restore has brought back the key of an earlier hold, whose token must not repeat.
        if (own.createRevision <= revision) place.removed = names[0];
      };
      if (this.#claim.jointOwner !== undefined) return adopt(await this.#joinJointly(place));
      const addition = rider?.take(place.keys[0]!);
      if (addition) {
        const reply = await connection.call(place.method, this.#ride(place, addition), options);
        const own = reply.succeeded ? undefined : reply.responses[0]!.range!.kvs[0];
        const token = reply.succeeded ? reply.header.revision : own?.createRevision;
        rider!.answered(token);
        if (own !== undefined) return adopt(own);
        if (token !== undefined) {
          place.joined(token);
          return { ahead: [[]], revision: token, refusal: undefined };
        }
      }
      // A caller that will not wait stays out of the queue, where it would make others look busy.
      for (let onlyIfFree = waitMs === 0 && isExclusive(this.#claim); ; onlyIfFree = false) {
        const reply = await connection.call(place.method, this.#entry(place, onlyIfFree), options);
        if (reply.succeeded) {
          place.joined(reply.header.revision);
          return this.#positionIn(reply, place.token);
        }
        const found = reply.responses.map(({ range }) => range!.kvs);
        // When the transaction is repeated, it finds the keys of its first attempt.
        const [own] = found.slice(0, names.length).flat();
        if (own !== undefined) return adopt(own);
        const busy = names.find(
          (_, at) => contendersIn(this.#queues[at]!, found[names.length + at]!).length > 0,
        );
        if (busy !== undefined) throw new LockBusyError(busy, waitMs);
      }
    } finally {
      joins.leave();
    }
  }

  /** The member puts the key when it grants the Redis lock. It answers at least once a second. */
  async #joinJointly(place: Place): Promise<KeyValue> {
    const { names, jointOwner, waitMs } = this.#claim;
    const success = [
      { put: { key: place.keys[0]!, value: place.value, lease: place.lease.id } },
      { put: { key: Buffer.from(names[0]!), value: Buffer.from(jointOwner!) } },
    ];
    const options = { signal: this.#signal, onUnanswered: place.joinWasUnanswered };
    do {
      const { responses } = await this.#context.connection.call(JOIN, { success }, options);
      const [own] = responses[0]!.range!.kvs;
      if (own !== undefined) return own;
      place.joinWasUnanswered();
    } while (clock.now() < this.#giveUpAt);
    throw new LockBusyError(names[0]!, waitMs);
  }

  #entry({ keys, value, lease }: Place, onlyIfFree: boolean): TxnRequest {
    const own = keys.map((key) => ({ key }));
    const reads = this.#queueReads();
    return {
      compare: (onlyIfFree ? this.#queues : own).map((range) => createdAt(range, 0)),
      success: [...keys.map((key) => ({ put: { key, value, lease: lease.id } })), ...reads],
      failure: [...own.map((range) => ({ range })), ...(onlyIfFree ? reads : [])],
    };
  }

  /** The entry to an empty queue, which needs no read. A claim with a rider has one name. */
  #ride({ keys, value, lease }: Place, { compare, operation }: Addition): TxnRequest {
    const key = keys[0]!;
    return {
      compare: [createdAt(this.#queues[0]!, 0), compare],
      success: [{ put: { key, value, lease: lease.id } }, operation],
      failure: [{ range: { key } }],
    };
  }

  async #look(place: Place): Promise<Position | undefined> {
    const { token } = place;
    try {
      return this.#positionIn(await place.look(this.#queueReads(token - 1), this.#signal), token);
    } catch (error) {
      const canWait = place.lease.isSafe && clock.now() < this.#giveUpAt;
      if (error instanceof UnreachableError && canWait) return undefined;
      throw error;
    }
  }

  /** On the wire, a limit of 0 is no limit. */
  #queueReads(maxCreateRevision?: number): Operation[] {
    const limit = this.#limit === Infinity ? 0 : this.#limit;
    const { sortTarget, sortOrder } = NEWEST_FIRST;
    return this.#queues.map(({ key, rangeEnd }) => ({
      range: { key, rangeEnd, sortTarget, sortOrder, limit, maxCreateRevision },
    }));
  }

  /** Undefined if other keys have filled a read's limit, and may have hidden a contender. */
  #positionIn({ header, responses }: TxnResponse, token: number): Position | undefined {
    const depth = depthOf(this.#claim);
    const ahead: KeyValue[][] = [];
    let refusal: Error | undefined;
    for (const queue of this.#queues) {
      const { kvs, more } = responses.at(ahead.length - this.#queues.length)!.range!;
      const before = kvs.filter((kv) => kv.createRevision < token);
      const older = contendersIn(queue, before);
      const data = before.find(isData);
      if (data) refusal ??= blockedByData(this.#claim.names[ahead.length]!, data);
      if (more && older.length < depth) {
        this.#limit *= WIDER;
        return undefined;
      }
      ahead.push(older.slice(0, depth));
    }
    return { ahead, revision: header.revision, refusal };
  }

  /**
   * Waits until the queue should be read again. A grant requires the deletion of a nearest older
   * key, so a release wakes only a lock's next waiter, or at most `permits` semaphore waiters.
   */
  #change(
    place: Place,
    at: number,
    blockers: readonly KeyValue[],
    position: Position,
  ): Promise<void> {
    const { revision: after, refusal } = position;
    const { connection, places, watches } = this.#context;
    const claim = this.#claim;
    place.watchAfter(WATCH_AFTER_MS, true);
    return waitFor(this.#giveUpAt - clock.now(), this.#signal, (wake) => {
      place.onChange = () => (isIntact(place) && place.lease.isSafe) || wake();
      const cleanups: Cleanup[] = [noteWait(connection.cluster, claim, claim.names[at]!)];
      const others: KeyValue[] = [];
      for (const kv of blockers) {
        const ours = places.get(kv.createRevision);
        // A bridge can replace a key by another one with the same create revision.
        if (ours?.keys.some((key) => key.equals(kv.key))) {
          cleanups.push(ours.follow(wake));
          if (isExclusive(claim) && claim.names.length === 1 && !refusal) ours.heir = place;
        } else others.push(kv);
      }
      if (others.length === 0) return cleanups;
      const awaited = new Set(others.map(idOf));
      const range = others.length === 1 ? { key: others[0]!.key } : this.#queues[at]!;
      const onEvents = (events: readonly WatchEvent[]): unknown =>
        events.some(({ kv }) => awaited.has(idOf(kv))) && wake();
      const watch = watches.add({ range, after, deletesOnly: true, onEvents, onEnd: wake });
      return [...cleanups, watch.cancel];
    });
  }

  /** Waits for a renewal. A waiter keeps its position through an outage if its lease survives. */
  async #confirmation(place: Place, isDone: () => boolean): Promise<void> {
    const { connection } = this.#context;
    const isKnown = (): boolean => !isIntact(place) || isDone();
    await waitFor(connection.timeoutMs, this.#signal, (wake) => {
      place.onChange = () => isKnown() && wake();
      return [];
    });
    if (!isKnown()) throw new UnreachableError(connection.timeoutMs, connection.failures);
  }
}

/** A second version means that another client wrote the key, to ask for a step-down. */
const isIntact = ({ removed, version, lease }: Place): boolean =>
  removed === undefined && version === 1 && !lease.isGone;
