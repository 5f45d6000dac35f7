import { createHmac, randomBytes } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import type { Client } from '@lockstep/replica';
import { CANCELLED, type Done, rpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';
import { FairGate } from '../../wire/fair-gate.ts';

/** Different passwords that one connection may have in the queue: over a minute of work. */
const WAITING_MAX = 1000;
/** The same for all connections. */
const ALL_WAITING_MAX = 50_000;
/** The size of the cache of correct passwords. The oldest are evicted first. */
const RIGHT_MAX = 1000;
/** bcrypt ignores further bytes. */
const PASSWORD_BYTES_MAX = 72;

/** A job for `worker/bcrypt.js`. With `hash` it compares, and without it hashes. */
interface Job {
  readonly id: number;
  readonly password: string;
  readonly hash: string | undefined;
  readonly cost: number;
}

/** The client for which a job runs. A job that no call awaits any more is skipped. */
export interface Asker {
  readonly client: Client;
  isCancelled(): boolean;
}

/**
 * Hashes and compares passwords in a worker thread, since bcrypt takes about 100 ms by design.
 * Correct passwords are cached, so that clients which authenticate often do not wait each time.
 */
export class Passwords {
  readonly #cost: number;
  readonly #waiting = new Map<number, Done<string | boolean>>();
  /** HMAC digests under `#secret`, which are useless outside this process. */
  readonly #right = new Set<string>();
  /** Logins that wait for the same comparison, by digest. */
  readonly #comparing = new Map<string, { asker: Asker | undefined; done: Done<boolean> }[]>();
  /** The worker takes one job at a time, so that one client's many logins delay no other's. */
  readonly #gate = new FairGate(1);
  readonly #queued = new WeakMap<Client, number>();
  #allQueued = 0;
  readonly #secret = randomBytes(32);
  #worker: Worker | undefined;
  #lastId = 0;

  /** Each step of `cost` doubles the work. */
  constructor(cost: number) {
    this.#cost = cost;
  }

  hash(password: string, done: Done<string>, asker?: Asker): void {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) {
      const message = `bcrypt: password length exceeds ${PASSWORD_BYTES_MAX} bytes`;
      done({ code: StatusCode.Unknown, message });
    } else this.#queue(password, undefined, asker, done as Done<string | boolean>);
  }

  matches(password: string, hash: string, done: Done<boolean>, asker?: Asker): void {
    const digest = createHmac('sha256', this.#secret).update(hash).update(password).digest('hex');
    if (this.#right.has(digest)) {
      done(undefined, true);
      return;
    }
    const waiting = this.#comparing.get(digest) ?? [];
    this.#comparing.set(digest, waiting);
    if (waiting.push({ asker, done }) > 1) return;
    const isCancelled = (): boolean => waiting.every((one) => one.asker?.isCancelled());
    this.#queue(password, hash, asker && { client: asker.client, isCancelled }, (error, result) => {
      this.#comparing.delete(digest);
      if (result === true) this.#remember(digest);
      for (const one of waiting) one.done(error, result === true);
    });
  }

  #remember(digest: string): void {
    if (this.#right.size >= RIGHT_MAX) this.#right.delete(this.#right.values().next().value!);
    this.#right.add(digest);
  }

  #queue(
    password: string,
    hash: string | undefined,
    asker: Asker | undefined,
    done: Done<string | boolean>,
  ): void {
    if (asker === undefined) {
      this.#run(password, hash, done);
      return;
    }
    const { client } = asker;
    const count = (change: number): void => {
      this.#queued.set(client, (this.#queued.get(client) ?? 0) + change);
      this.#allQueued += change;
    };
    if ((this.#queued.get(client) ?? 0) >= WAITING_MAX || this.#allQueued >= ALL_WAITING_MAX) {
      done(rpcError('TOO_MANY_REQUESTS'));
      return;
    }
    count(1);
    const finish: Done<string | boolean> = (error, result) => {
      count(-1);
      leave();
      done(error, result);
    };
    const leave = this.#gate.enter(client, 1, () => {
      if (asker.isCancelled()) setImmediate(finish, CANCELLED);
      else this.#run(password, hash, finish);
    });
  }

  #run(password: string, hash: string | undefined, done: Done<string | boolean>): void {
    const job: Job = { id: ++this.#lastId, password, hash, cost: this.#cost };
    this.#waiting.set(job.id, done);
    this.#worker ??= this.#start();
    this.#worker.postMessage(job);
  }

  #start(): Worker {
    const worker = new Worker(new URL('../../../worker/bcrypt.js', import.meta.url));
    // The worker must not keep a stopping member alive.
    worker.unref();
    worker.on('message', ({ id, result }: { id: number; result: string | boolean }) => {
      const done = this.#waiting.get(id);
      this.#waiting.delete(id);
      done?.(undefined, result);
    });
    // An error is followed by 'exit'. The next job starts a new worker.
    worker.on('error', () => undefined);
    worker.on('exit', () => this.#ended(worker));
    return worker;
  }

  #ended(worker: Worker): void {
    if (this.#worker !== worker) return;
    this.#worker = undefined;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const done of waiting) done(rpcError('SERVER_STOPPED'));
  }

  close(): void {
    void this.#worker?.terminate();
  }
}
