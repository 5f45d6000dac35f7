import { createHmac, randomBytes } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { type Done, rpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';

/** Different passwords in the queue: more than a minute of work at the default cost. */
const WAITING_MAX = 1000;
/** Passwords that were right lately; beyond that the oldest are compared anew. */
const RIGHT_MAX = 1000;
/** bcrypt looks at no more. */
const PASSWORD_BYTES_MAX = 72;

/** A job of `worker/bcrypt.js`: with a hash to compare, without one to make one. */
interface Job {
  readonly id: number;
  readonly password: string;
  readonly hash: string | undefined;
  readonly cost: number;
}

/**
 * Makes and compares password hashes, each of which takes a tenth of a second of computing by
 * intention: in a thread of its own, begun with the first of them, one after the other. What was
 * right is known again at once, so that clients which log in all the time need not wait each time.
 */
export class Passwords {
  readonly #cost: number;
  readonly #waiting = new Map<number, Done<string | boolean>>();
  /** Digests, worth nothing outside of this process. */
  readonly #right = new Set<string>();
  /** Logins that wait for the same comparison, by digest. */
  readonly #comparing = new Map<string, Done<boolean>[]>();
  readonly #secret = randomBytes(32);
  #worker: Worker | undefined;
  #lastId = 0;

  /** `cost` doubles the work with each step. */
  constructor(cost: number) {
    this.#cost = cost;
  }

  hash(password: string, done: Done<string>): void {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) {
      const message = `bcrypt: password length exceeds ${PASSWORD_BYTES_MAX} bytes`;
      done({ code: StatusCode.Unknown, message });
    } else this.#run(password, undefined, done as Done<string | boolean>);
  }

  matches(password: string, hash: string, done: Done<boolean>): void {
    const digest = createHmac('sha256', this.#secret).update(hash).update(password).digest('hex');
    if (this.#right.has(digest)) {
      done(undefined, true);
      return;
    }
    const waiting = this.#comparing.get(digest) ?? [];
    this.#comparing.set(digest, waiting);
    if (waiting.push(done) > 1) return;
    this.#run(password, hash, (error, result) => {
      this.#comparing.delete(digest);
      if (result === true) this.#remember(digest);
      for (const one of waiting) one(error, result === true);
    });
  }

  #remember(digest: string): void {
    if (this.#right.size >= RIGHT_MAX) this.#right.delete(this.#right.values().next().value!);
    this.#right.add(digest);
  }

  #run(password: string, hash: string | undefined, done: Done<string | boolean>): void {
    if (this.#waiting.size >= WAITING_MAX) {
      done(rpcError('TOO_MANY_REQUESTS'));
      return;
    }
    const job: Job = { id: ++this.#lastId, password, hash, cost: this.#cost };
    this.#waiting.set(job.id, done);
    this.#worker ??= this.#start();
    this.#worker.postMessage(job);
  }

  #start(): Worker {
    const worker = new Worker(new URL('../../../worker/bcrypt.js', import.meta.url));
    // A member that is to end does not wait for it.
    worker.unref();
    worker.on('message', ({ id, result }: { id: number; result: string | boolean }) => {
      const done = this.#waiting.get(id);
      this.#waiting.delete(id);
      done?.(undefined, result);
    });
    // It ends by itself only when it could not go on; the next job begins another.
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
