// The key in which an instance reports a run. Each write expects the revision of the one before,
// so only the instance that has the run can write. See docs/internals/controller.md.
import { type KeyValue, modifiedAt, QUEUE_TXN, RANGE, TXN } from '../etcd.ts';
import type { Addition, Rider } from '../queue/claim.ts';
import { PIPELINED_BYTES_MAX, type Release } from '../queue/place.ts';
import type { KeyHold } from '../recipes/hold.ts';
import type { Worker } from './worker.ts';

/** As a rider, it reports the start in the transaction that takes a free lock. */
export class RunReport implements Rider {
  readonly #worker: Worker;
  readonly #key: Buffer;
  readonly #orderRevision: number;
  #revision: number;
  #hasRidden = false;
  /** The rider's value, while it is not known whether that was written. */
  #unanswered: Buffer | undefined;

  constructor(worker: Worker, orderRevision: number) {
    this.#worker = worker;
    this.#key = Buffer.from(`${worker.name}.job/report`);
    this.#orderRevision = orderRevision;
    this.#revision = orderRevision;
  }

  take(lock: Buffer): Addition | undefined {
    if (this.#hasRidden) return undefined;
    this.#hasRidden = true;
    // Keys of locks are used again, so only `order` makes the value unique.
    const running = { outcome: 'running', lock: lock.toString(), order: this.#orderRevision };
    const value = Buffer.from(JSON.stringify(running));
    if (value.length > PIPELINED_BYTES_MAX) return undefined;
    this.#unanswered = value;
    return this.#put(value);
  }

  answered(token: number | undefined): void {
    this.#unanswered = undefined;
    this.#revision = token ?? this.#revision;
  }

  /** Whether the start was reported with this hold's own key. */
  isStartedBy({ token }: KeyHold): boolean {
    return token === this.#revision;
  }

  /** Whether a start was reported. It asks the cluster if the join had no answer. */
  async hasStart(): Promise<boolean> {
    const value = this.#unanswered;
    if (value !== undefined) {
      const { connection } = this.#worker.client.context;
      const read = () => connection.call(RANGE, { key: this.#key });
      const { kvs } = await this.#worker.persist(this.#worker.stop, read);
      this.answered(revisionOf(value, kvs[0]));
    }
    return this.#revision !== this.#orderRevision;
  }

  /** Returns false if the run is no longer this instance's. */
  async write(fields: object, release?: Release): Promise<boolean> {
    const [worker, key, value] = [this.#worker, this.#key, Buffer.from(JSON.stringify(fields))];
    const method = key.length + value.length > PIPELINED_BYTES_MAX ? TXN : QUEUE_TXN;
    const parts = release ? [this.#put(value), release] : [this.#put(value)];
    const request = {
      compare: parts.map(({ compare }) => compare),
      success: parts.map(({ operation }) => operation),
      failure: [{ range: { key } }],
    };
    const { connection } = worker.client.context;
    const reply = await worker.persist(worker.stop, () => connection.call(method, request));
    // An attempt that got no answer may have written it.
    const found = reply.succeeded ? undefined : reply.responses[0]!.range!.kvs[0];
    const revision = reply.succeeded ? reply.header.revision : revisionOf(value, found);
    if (revision === undefined) {
      // If only the lock has gone, the end still counts.
      return release !== undefined && found?.modRevision === this.#revision && this.write(fields);
    }
    this.#revision = revision;
    release?.onDone();
    return true;
  }

  #put(value: Buffer): Addition {
    const key = this.#key;
    return { compare: modifiedAt(key, this.#revision), operation: { put: { key, value } } };
  }
}

const revisionOf = (value: Buffer, kv: KeyValue | undefined): number | undefined =>
  kv?.value.equals(value) ? kv.modRevision : undefined;
