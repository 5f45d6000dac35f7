// etcd's lock recipe. A contender puts the key NAME/<its lease id in hex>. The key with the lowest
// create revision holds, and that revision is its token. Keys only join at the tail of the queue,
// so a contender that has reached the head stays there for as long as its key exists.
import { waitFor } from '../async/wait.ts';
import { isRefusal } from '../connection/failure.ts';
import { LockBusyError, UnreachableError } from '../errors.ts';
import {
  createdAt,
  idOf,
  type KeyRange,
  type KeyValue,
  LEASE_NOT_FOUND,
  NEWEST_FIRST,
  type Operation,
  TXN,
  type TxnResponse,
} from '../etcd.ts';
import { type Claim, isGranted, queueOf } from './claim.ts';
import type { Context } from './context.ts';
import { Lease } from './lease.ts';

/** Joining pauses this long while renewals are backlogged, so that existing holds are not lost. */
const YIELD_MS = 250;

/** A contender's key, and a revision at which it held the lock. */
export interface Grant {
  readonly lease: Lease;
  readonly own: KeyValue;
  readonly revision: number;
}

interface Position {
  readonly own: KeyValue | undefined;
  /** The nearest older contenders. */
  readonly ahead: readonly KeyValue[];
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
  readonly #queue: KeyRange;
  readonly #key: Buffer;
  readonly #permits: number;

  constructor(context: Context, claim: Claim, signal: AbortSignal) {
    this.lease = new Lease(context, claim.ttlMs, claim.marginMs);
    this.#context = context;
    this.#claim = claim;
    this.#signal = signal;
    this.#queue = queueOf(claim.name);
    this.#key = Buffer.from(`${claim.name}/${BigInt(this.lease.id).toString(16)}`);
    this.#permits = claim.permits ?? 1;
  }

  /** Returns undefined if the key or the lease was lost before the grant. */
  async waitUntil(giveUpAt: number): Promise<Grant | undefined> {
    const { lease } = this;
    let position = await this.#join();
    // A second version means that another client wrote the key, to ask for a step-down.
    while (position?.own?.version === 1 && !lease.isGone) {
      const { own, ahead, revision } = position;
      if (isGranted(this.#claim, ahead)) {
        if (lease.isSafe) return { lease, own, revision };
      } else if (performance.now() >= giveUpAt) {
        throw new LockBusyError(this.#claim.name, this.#claim.waitMs);
      } else if (lease.isSafe) {
        await this.#change(position, giveUpAt);
      }
      await this.#confirmation();
      position = await this.#look(own.createRevision);
    }
    return undefined;
  }

  async #join(): Promise<Position | undefined> {
    const { connection, joins, renewals } = this.#context;
    const { name, value, permits, waitMs } = this.#claim;
    const key = this.#key;
    const options = { signal: this.#signal, since: performance.now() };
    const put = { put: { key, value: Buffer.from(value), lease: this.lease.id } };
    const reads = this.#reads({ limit: this.#permits + 1 });
    // A caller that will not wait stays out of the queue, where it would make others look busy.
    const onlyIfFree = waitMs === 0 && permits === undefined;
    // When the transaction is repeated, it finds the key of its first attempt.
    const compare = [createdAt(onlyIfFree ? this.#queue : { key }, 0)];
    let reply: TxnResponse;
    try {
      reply = await joins.run(this.#signal, async () => {
        if (renewals.isBehind) await waitFor(YIELD_MS, this.#signal);
        await this.lease.grant(options);
        return connection.call(TXN, { compare, success: [put, ...reads], failure: reads }, options);
      });
    } catch (error) {
      if (isRefusal(error, LEASE_NOT_FOUND)) return undefined;
      throw error;
    }
    const position = positionOf(reply);
    if (position.own === undefined) throw new LockBusyError(name, waitMs);
    // Newer keys may have filled the limit, and hidden older ones.
    const isPartial = position.ahead.length < this.#permits && reply.responses.at(-1)!.range!.more;
    return isPartial ? this.#look(position.own.createRevision) : position;
  }

  async #look(token: number): Promise<Position | undefined> {
    const success = this.#reads({ limit: this.#permits, maxCreateRevision: token - 1 });
    const reply = await this.#context.connection.call(TXN, { success }, { signal: this.#signal });
    const position = positionOf(reply);
    return position.own?.createRevision === token ? position : undefined;
  }

  #reads(bounds: { limit: number; maxCreateRevision?: number }): Operation[] {
    return [
      { range: { key: this.#key } },
      { range: { ...this.#queue, ...NEWEST_FIRST, ...bounds } },
    ];
  }

  /**
   * Waits until the queue should be read again. A grant requires the deletion of a nearest older
   * key, so a release wakes only a lock's next waiter, or at most `permits` semaphore waiters.
   */
  #change({ ahead, revision }: Position, giveUpAt: number): Promise<void> {
    const { lease } = this;
    const awaited = new Set([this.#key.toString('latin1'), ...ahead.map(idOf)]);
    const ranges =
      ahead.length === 1 ? [{ key: ahead[0]!.key }, { key: this.#key }] : [this.#queue];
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

function positionOf({ header, responses }: TxnResponse): Position {
  const own = responses.at(-2)!.range!.kvs[0];
  const { kvs } = responses.at(-1)!.range!;
  const ahead = kvs.filter(({ createRevision }) => createRevision < (own?.createRevision ?? 0));
  return { own, ahead, revision: header.revision };
}
