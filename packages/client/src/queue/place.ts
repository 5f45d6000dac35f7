import { clock } from '../async/clock.ts';
import { type Signal, Trigger } from '../async/trigger.ts';
import {
  createdAt,
  type KeyValue,
  type Method,
  type Operation,
  QUEUE_TXN,
  TXN,
  type TxnRequest,
  type TxnResponse,
} from '../etcd.ts';
import { KeyCache } from '../streams/key-cache.ts';
import type { Addition, Claim } from './claim.ts';
import type { Context } from './context.ts';
import type { Lease } from './lease.ts';
import type { LeasePool, Slot } from './lease-pool.ts';
import { sweep } from './sweep.ts';

/** A caller waits for its release while the lease may live, within these bounds. */
const LEAVE_MS_MIN = 1000;
const LEAVE_MS_MAX = 5000;
/** With this much in keys and values, every request stays below the pipeline's 16 KiB. */
export const PIPELINED_BYTES_MAX = 1024;

export interface QueueContext extends Context {
  readonly leases: LeasePool;
  /** This client's places whose keys exist, by token. */
  readonly places: Map<number, Place>;
}

/** The deletion of a holder's only key, for a transaction of the holder's own. */
export interface Release extends Addition {
  onDone(): void;
}

const ignore = (): void => undefined;

/** A contender's key in the queue of each of its names, from the join until they are deleted. */
export class Place {
  readonly claim: Claim;
  readonly lease: Lease;
  readonly keys: readonly Buffer[];
  readonly value: Buffer;
  readonly method: Method<TxnRequest, TxnResponse>;
  /** The create revision of the keys, or 0 before the join is answered. */
  token = 0;
  /** The highest version of a key. Another client raises it to ask for a step-down. */
  version = 1;
  /** A name whose key something else has deleted. */
  removed: string | undefined;
  /** `leave` has not had the deletion of the keys confirmed. */
  mayRemain = false;
  /** No older contender is left. */
  isFirst = false;
  /** This client's contender that is directly after this one, and waits for nothing else. */
  heir: Place | undefined;
  /** Called when the lease or a key may have changed. */
  onChange: () => void = ignore;
  readonly #context: QueueContext;
  readonly #slot: Slot;
  readonly #stopped = new Trigger();
  #followers: Set<() => void> | undefined;
  /** The keys are known up to this revision. */
  #revision = 0;
  #caches: readonly KeyCache[] | undefined;
  #watchTimer: NodeJS.Timeout | undefined;
  #hasUnansweredJoin = false;
  #leaving: Promise<void> | undefined;
  #lastRequest: ((release: Release) => Promise<unknown>) | undefined;

  constructor(context: QueueContext, claim: Claim) {
    this.#context = context;
    this.#slot = context.leases.take(claim);
    this.claim = claim;
    this.lease = this.#slot.lease;
    this.keys = claim.names.map((name) => Buffer.from(`${name}/${this.#slot.suffix}`));
    this.value = Buffer.from(claim.value);
    const bytes = this.keys.reduce((sum, key) => sum + key.length + this.value.length, 0);
    this.method = bytes > PIPELINED_BYTES_MAX ? TXN : QUEUE_TXN;
    this.lease.listen(this.#changed);
  }

  joined(token: number): void {
    this.token = token;
    this.#revision = token;
    this.#context.places.set(token, this);
  }

  /** The request may be applied at any later time, even after the release. */
  readonly joinWasUnanswered = (): void => {
    this.#hasUnansweredJoin = true;
    this.lease.retire();
  };

  /** Reads the keys, and then runs `others` at the same revision. */
  async look(others: readonly Operation[], signal: Signal): Promise<TxnResponse> {
    const success = [...this.keys.map((key) => ({ range: { key } })), ...others];
    const reply = await this.#context.connection.call(this.method, { success }, { signal });
    const own = this.keys.map((_, at) => reply.responses[at]!.range!.kvs[0]);
    this.read(own, reply.header.revision);
    return reply;
  }

  /** Notes a read of all keys. */
  read(own: readonly (KeyValue | undefined)[], revision: number): void {
    this.#revision = revision;
    for (let at = 0; at < own.length; at++) this.#note(own[at], at);
  }

  /**
   * Watches the keys after `ms`, so that a short stay needs no watch. The watch starts at the last
   * read and misses nothing. `readsFirst` reads again, so that the member scans fewer changes.
   */
  watchAfter(ms: number, readsFirst = false): void {
    if (this.#caches !== undefined) return;
    clock.clearTimeout(this.#watchTimer);
    this.#watchTimer = clock.setTimeout(() => void this.#watch(readsFirst), ms);
  }

  async #watch(readsFirst: boolean): Promise<void> {
    if (readsFirst)
      await this.#context.joins
        .run(this.#stopped, () => this.look([], this.#stopped))
        .catch(ignore);
    if (this.#stopped.aborted) return;
    const first = { kvs: [], revision: this.#revision };
    this.#caches ??= this.keys.map(
      (key, at) => new KeyCache(this.#context, { key }, first, ({ kvs }) => this.#note(kvs[0], at)),
    );
  }

  /** Calls `wake` when a key is gone, or when this place no longer follows its keys. */
  follow(wake: () => void): () => void {
    this.#followers ??= new Set();
    this.#followers.add(wake);
    return () => this.#followers!.delete(wake);
  }

  stopRenewing(): void {
    this.lease.unlisten(this.#changed);
  }

  /** Leaves the keys where they are, and keeps nothing running for them. */
  neglect(): void {
    this.#stopWatching();
    this.stopRenewing();
    this.#wakeFollowers();
  }

  /**
   * Deletes the keys, and sets `removed` if one was certainly gone before. Never rejects: in an
   * outage it goes on in the background.
   */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave();
    return this.#leaving;
  }

  /** `leave` will first call `send`, and needs no request of its own if that makes the release. */
  leaveWith(send: (release: Release) => Promise<unknown>): void {
    this.#lastRequest = send;
  }

  /** Returns whether the key is deleted. Until the answer, the lease is renewed as for a hold. */
  async #sendLast(send: (release: Release) => Promise<unknown>): Promise<boolean> {
    const [{ closers }, key] = [this.#context, this.keys[0]!];
    const closer = (): Promise<void> => this.leave();
    let isDeleted = false;
    const onDone = (): void => {
      isDeleted = true;
    };
    closers.add(closer);
    const release = { compare: createdAt({ key }, this.token), operation: { delete: { key } } };
    await send({ ...release, onDone }).catch(ignore);
    closers.delete(closer);
    return isDeleted;
  }

  async #leave(): Promise<void> {
    const { connection, closers } = this.#context;
    const { lease, keys } = this;
    this.#stopWatching();
    const isDeleted = this.#lastRequest !== undefined && (await this.#sendLast(this.#lastRequest));
    this.stopRenewing();
    this.mayRemain = !isDeleted && !lease.isGone && (this.token !== 0 || this.#hasUnansweredJoin);
    if (this.mayRemain) {
      const heir = this.isFirst ? this.heir : undefined;
      const success: Operation[] = keys.map((key) => ({ delete: { key, prevKv: true } }));
      if (heir) success.push({ range: { key: heir.keys[0]! } });
      const leftMs = lease.expiresAt - clock.now();
      const timeoutMs = Math.min(Math.max(leftMs, LEAVE_MS_MIN), LEAVE_MS_MAX);
      let isRepeated = false;
      const onUnanswered = (): void => {
        isRepeated = true;
        lease.retire();
      };
      const closer = (): Promise<void> => this.leave();
      closers.add(closer);
      try {
        const reply = await connection.call(this.method, { success }, { timeoutMs, onUnanswered });
        this.mayRemain = false;
        this.#left(reply, isRepeated, heir);
      } catch {
        lease.retire();
      }
      closers.delete(closer);
    }
    this.heir = undefined;
    this.#wakeFollowers();
    this.#slot.free();
    const mayReturn = this.#hasUnansweredJoin;
    if (this.mayRemain || mayReturn) void sweep(this.#context, lease, keys, mayReturn);
  }

  #left({ responses, header }: TxnResponse, isRepeated: boolean, heir: Place | undefined): void {
    const { names } = this.claim;
    const missing = names.filter(
      (_, at) => responses[at]!.delete!.prevKvs[0]?.createRevision !== this.token,
    );
    if (missing.length === 0 && heir) {
      heir.isFirst = true;
      heir.read([responses.at(-1)!.range!.kvs[0]], header.revision);
    }
    // An earlier attempt would have deleted all keys.
    if (!isRepeated || missing.length < names.length) this.removed ??= missing[0];
  }

  #note(kv: KeyValue | undefined, at: number): void {
    if (this.#stopped.aborted) return;
    if (kv?.createRevision === this.token) this.version = Math.max(this.version, kv.version);
    else this.removed ??= this.claim.names[at];
    this.onChange();
  }

  #stopWatching(): void {
    this.#stopped.abort();
    this.onChange = ignore;
    clock.clearTimeout(this.#watchTimer);
    for (const cache of this.#caches ?? []) cache.close();
  }

  #wakeFollowers(): void {
    this.#context.places.delete(this.token);
    for (const wake of this.#followers ?? []) wake();
  }

  readonly #changed = (): void => this.onChange();
}
