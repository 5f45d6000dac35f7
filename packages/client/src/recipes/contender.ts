// etcd's lock recipe. A contender puts the key NAME/<its lease id in hex>. The key with the lowest
// create revision holds, and that revision is its token. Keys only join at the tail of the queue,
// so a contender that has reached the head stays there for as long as its key exists.
// A claim of several names joins all queues in one transaction. Any two contenders then have the
// same order in every queue, so none can wait for each other.
import { waitFor } from '../async/wait.ts';
import { isRefusal } from '../connection/failure.ts';
import { LockBusyError, UnreachableError } from '../errors.ts';
import {
  createdAt,
  idOf,
  type KeyValue,
  LEASE_NOT_FOUND,
  NEWEST_FIRST,
  type Operation,
  TXN,
  type TxnResponse,
} from '../etcd.ts';
import { blockersOf, type Claim, depthOf, queueOf } from './claim.ts';
import type { Context } from './context.ts';
import { Lease } from './lease.ts';

/** Joining pauses this long while renewals are backlogged, so that existing holds are not lost. */
const YIELD_MS = 250;

/** A contender's key for each name, and a revision at which they all held. */
export interface Grant {
  readonly lease: Lease;
  readonly own: readonly KeyValue[];
  readonly revision: number;
}

/** The lists have one item for each name of the claim. */
interface Position {
  readonly own: readonly KeyValue[];
  /** The nearest older contenders. */
  readonly ahead: readonly (readonly KeyValue[])[];
  /** Newer keys have filled a read's limit, and may have hidden older ones. */
  readonly isPartial: boolean;
  readonly revision: number;
}

/** Waits until the claim is granted. A waiter that loses its key joins again at the tail. */
export async function acquire(context: Context, claim: Claim, signal: AbortSignal): Promise<Grant> {
  const giveUpAt = performance.now() + claim.waitMs;
  for (;;) {
    const contender = new Contender(context, claim, signal);
    try {
      const grant = await contender.waitUntil(giveUpAt);
      if (grant !== undefined) return grant;
    } catch (error) {
      // A cancelled or unanswered request may have put the key.
      void contender.lease.revoke();
      throw error;
    }
    await contender.lease.revoke();
  }
}

class Contender {
  readonly lease: Lease;
  readonly #context: Context;
  readonly #claim: Claim;
  readonly #signal: AbortSignal;
  readonly #keys: readonly Buffer[];

  constructor(context: Context, claim: Claim, signal: AbortSignal) {
    this.lease = new Lease(context, claim.ttlMs, claim.marginMs);
    this.#context = context;
    this.#claim = claim;
    this.#signal = signal;
    const id = BigInt(this.lease.id).toString(16);
    this.#keys = claim.names.map((name) => Buffer.from(`${name}/${id}`));
  }

  /** Returns undefined if the key or the lease was lost before the grant. */
  async waitUntil(giveUpAt: number): Promise<Grant | undefined> {
    const { lease } = this;
    let position = await this.#join();
    // A second version means that another client wrote the key, to ask for a step-down.
    while (position?.own.every(({ version }) => version === 1) && !lease.isGone) {
      const { own, ahead, revision } = position;
      const blockers = ahead.map((older) => blockersOf(this.#claim, older));
      const busy = blockers.findIndex(({ length }) => length > 0);
      if (busy < 0) {
        if (lease.isSafe) return { lease, own, revision };
      } else if (performance.now() >= giveUpAt) {
        throw new LockBusyError(this.#claim.names[busy]!, this.#claim.waitMs);
      } else if (lease.isSafe) {
        await this.#change(this.#claim.names[busy]!, blockers[busy]!, revision, giveUpAt);
      }
      await this.#confirmation();
      position = await this.#look(own[0]!.createRevision);
    }
    return undefined;
  }

  async #join(): Promise<Position | undefined> {
    const { connection, joins, renewals } = this.#context;
    const { names, value, shared, permits, waitMs } = this.#claim;
    const options = { signal: this.#signal, since: performance.now() };
    const puts = this.#keys.map((key) => ({
      put: { key, value: Buffer.from(value), lease: this.lease.id },
    }));
    const reads = this.#reads(depthOf(this.#claim) + 1);
    // A caller that will not wait stays out of the queue, where it would make others look busy.
    const onlyIfFree = waitMs === 0 && permits === undefined && !shared;
    // When the transaction is repeated, it finds the key of its first attempt.
    const absent = onlyIfFree ? names.map(queueOf) : this.#keys.map((key) => ({ key }));
    const compare = absent.map((range) => createdAt(range, 0));
    let reply: TxnResponse;
    try {
      reply = await joins.run(this.#signal, async () => {
        if (renewals.isBehind) await waitFor(YIELD_MS, this.#signal);
        await this.lease.grant(options);
        return connection.call(
          TXN,
          { compare, success: [...puts, ...reads], failure: reads },
          options,
        );
      });
    } catch (error) {
      if (isRefusal(error, LEASE_NOT_FOUND)) return undefined;
      throw error;
    }
    const position = this.#positionOf(reply);
    if (position === undefined && onlyIfFree) {
      const queues = reply.responses.slice(-names.length);
      throw new LockBusyError(names.find((_, at) => queues[at]!.range!.kvs.length > 0)!, waitMs);
    }
    return position?.isPartial ? this.#look(position.own[0]!.createRevision) : position;
  }

  async #look(token: number): Promise<Position | undefined> {
    const success = this.#reads(depthOf(this.#claim), token - 1);
    const reply = await this.#context.connection.call(TXN, { success }, { signal: this.#signal });
    const position = this.#positionOf(reply);
    return position?.own.every((kv) => kv.createRevision === token) ? position : undefined;
  }

  /** Reads the own keys, and then the queues. On the wire, a bound of 0 is no bound. */
  #reads(count: number, maxCreateRevision = 0): Operation[] {
    const bounds = { ...NEWEST_FIRST, limit: count === Infinity ? 0 : count, maxCreateRevision };
    return [
      ...this.#keys.map((key) => ({ range: { key } })),
      ...this.#claim.names.map((name) => ({ range: { ...queueOf(name), ...bounds } })),
    ];
  }

  /** Undefined if an own key is missing. */
  #positionOf({ header, responses }: TxnResponse): Position | undefined {
    const { length } = this.#keys;
    const own = responses.slice(-2 * length, -length).flatMap(({ range }) => range!.kvs);
    if (own.length < length) return undefined;
    const token = own[0]!.createRevision;
    const queues = responses.slice(-length).map(({ range }) => range!);
    const ahead = queues.map(({ kvs }) => kvs.filter((kv) => kv.createRevision < token));
    const depth = depthOf(this.#claim);
    const isPartial = queues.some(({ more }, at) => more && ahead[at]!.length < depth);
    return { own, ahead, isPartial, revision: header.revision };
  }

  /**
   * Waits until the queue should be read again. A grant requires the deletion of a nearest older
   * key, so a release wakes only a lock's next waiter, or at most `permits` semaphore waiters.
   */
  #change(
    name: string,
    blockers: readonly KeyValue[],
    revision: number,
    giveUpAt: number,
  ): Promise<void> {
    const { lease } = this;
    const keys = [...blockers.map(({ key }) => key), ...this.#keys];
    const awaited = new Set(keys.map((key) => key.toString('latin1')));
    const ranges = blockers.length === 1 ? keys.map((key) => ({ key })) : [queueOf(name)];
    return waitFor(giveUpAt - performance.now(), this.#signal, (wake) => [
      lease.listen(() => lease.isSafe || wake()),
      ...ranges.map(
        (range) =>
          this.#context.watches.add({
            range,
            after: revision,
            deletesOnly: true,
            onEvents: (events) => events.some(({ kv }) => awaited.has(idOf(kv))) && wake(),
            onEnd: wake,
          }).cancel,
      ),
    ]);
  }

  /** A waiter keeps its queue position through an outage if its lease survives. */
  async #confirmation(): Promise<void> {
    const { lease } = this;
    const { connection } = this.#context;
    const isKnown = (): boolean => lease.isSafe || lease.isGone;
    if (isKnown()) return;
    await waitFor(connection.timeoutMs, this.#signal, (wake) => [
      lease.listen(() => isKnown() && wake()),
    ]);
    if (!isKnown()) throw new UnreachableError(connection.timeoutMs, connection.failures);
  }
}
