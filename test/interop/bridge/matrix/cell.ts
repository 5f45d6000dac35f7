// One cell of the matrix: a library against one of the test's own contenders, in both orders.
import { setTimeout as sleep } from 'node:timers/promises';
import { type Acquire, type Hold, OPPONENTS, type Opponent } from './contender.ts';
import type { Row } from './rows.ts';
import { defaultPlaces, type Places, type Server } from './server.ts';
import type { Tap } from './tap.ts';

/** What takes longer hangs. A busy machine needs far less, and no lease ends this early. */
export const PATIENCE_MS = Number(process.env.LOCKSTEP_MATRIX_PATIENCE_MS ?? 90_000);
/** A waiter is watched for longer than a turn lasts. */
const OVERLAP_MS = 1200;
const TAKE_OVER_MS = 1000;
/** The most requests with which a library ends a failed attempt and makes a successful one. */
const REQUESTS_OF_ONE_POLL = 8;

export interface CellResult {
  /** The library's errors, from its two requests for the lock. */
  readonly errors: readonly string[];
  /** From the other's release until the library held. */
  readonly takeOverMs: number | undefined;
}

export function orFail<T>(promise: Promise<T>, fault: string): Promise<T> {
  let timer: NodeJS.Timeout;
  return new Promise<T>((resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`${fault} (hangs)`)), PATIENCE_MS);
    promise.then(resolve, (error) => reject(new Error(`${fault}: ${error.message}`)));
  }).finally(() => clearTimeout(timer));
}

/** A request for the lock, and its answer once there is one. */
class Attempt {
  answer: Hold | Error | undefined;
  answeredAt = Number.NaN;
  readonly answered: Promise<Hold | Error>;

  constructor(acquiring: Promise<Hold>) {
    this.answered = acquiring
      .catch((error) => new Error(String(error.message)))
      .then((answer) => {
        this.answer = answer;
        this.answeredAt = performance.now();
        return answer;
      });
  }

  get holds(): boolean {
    return this.answer !== undefined && !(this.answer instanceof Error);
  }
}

/** Its methods throw if the outcome is neither Works nor Refused. */
export class Cell {
  readonly #server: Server;
  readonly #tap: Tap;
  readonly #row: Row;
  readonly #acquire: Acquire;
  readonly #other: Opponent;
  readonly #name: string;
  readonly #places: Places;
  readonly #otherPlaces: Places;
  #lastToken = 0;

  constructor(server: Server, tap: Tap, row: Row, acquire: Acquire, other: Opponent) {
    this.#server = server;
    this.#tap = tap;
    this.#row = row;
    this.#acquire = acquire;
    this.#other = other;
    this.#name = tap.newLockName();
    const own = row.place && { [row.protocol]: row.place.replace('NAME', this.#name) };
    this.#places = { ...defaultPlaces(this.#name), ...own };
    const apart = row.needsOwnParent && { ZooKeeper: `/other-${this.#name}` };
    this.#otherPlaces = { ...this.#places, ...apart };
  }

  /** An error counts as the bridge's refusal only if the library works without a bridge. */
  async checkUnbridged(): Promise<void> {
    const fault = 'fails without a bridge';
    const hold = await orFail(this.#acquire(this.#name), fault);
    await orFail(hold.release(), fault);
  }

  async play(): Promise<CellResult> {
    await this.#server.bridge(this.#name, this.#places, this.#otherPlaces);

    const first = await orFail(this.#libraryTries().answered, 'does not get a free lock');
    const token = first instanceof Error ? 0 : await this.#tokenOf(first);
    const other = new Attempt(this.#server.acquire(this.#other, this.#otherPlaces));
    if (!(first instanceof Error)) {
      await this.#overlap(other, 'lets the other hold beside it');
      this.#checkRises(token);
      if (this.#row.renews !== false) await orFail(this.#renewal(first), 'does not renew');
      if (other.holds) throw new Error('lets the other hold beside it');
      if ((await this.#tokenOf(first)) !== this.#lastToken)
        throw new Error('its token changes while it holds');
      await orFail(first.release(), 'cannot release');
    }
    const holder = await orFail(other.answered, 'blocks the other after it has left');
    if (holder instanceof Error) throw new Error(`makes the other fail: ${holder.message}`);
    this.#checkRises(await this.#server.token(OPPONENTS[this.#other], this.#otherPlaces));

    const second = this.#libraryTries();
    await this.#overlap(second, 'holds beside the other');
    await holder.release();
    const releasedAt = performance.now();
    const last = await orFail(second.answered, 'does not take over');
    if (!(last instanceof Error)) {
      this.#checkInTime(releasedAt);
      this.#checkRises(await this.#tokenOf(last));
      await orFail(last.release(), 'cannot release');
    }
    await this.#checkNothingLeft();
    return {
      errors: [first, last].flatMap((answer) => (answer instanceof Error ? answer.message : [])),
      takeOverMs: last instanceof Error ? undefined : second.answeredAt - releasedAt,
    };
  }

  #libraryTries(): Attempt {
    return new Attempt(this.#acquire(this.#name));
  }

  /** Returns when the contender has been refused, or has waited in the queue for a while. */
  async #overlap(contender: Attempt, fault: string): Promise<void> {
    const arrives = async (): Promise<void> => {
      while (contender.answer === undefined && !(await this.#server.view(this.#name))?.waiters);
    };
    await orFail(arrives(), 'a contender is neither queued nor refused');
    await Promise.race([contender.answered, sleep(OVERLAP_MS)]);
    if (contender.holds) throw new Error(fault);
  }

  /** Returns when the server reports more time left than it did before. */
  async #renewal(hold: Hold): Promise<void> {
    const msLeft = async (): Promise<number> =>
      (await this.#server.view(this.#name))?.leaseMsLeft ?? Number.NaN;
    for (let before = await msLeft(); ; await sleep(500)) {
      await hold.renew?.();
      const after = await msLeft();
      if (after > before) return;
      if (Number.isNaN(after)) throw new Error('the lock has no lease');
      before = after;
    }
  }

  /** Counts requests instead of time: a busy machine delays an attempt, but does not fail it. */
  #checkInTime(releasedAt: number): void {
    const late = this.#tap.requestsSince(this.#name, releasedAt + TAKE_OVER_MS);
    if (late > REQUESTS_OF_ONE_POLL) throw new Error(`takes over ${late} requests late`);
  }

  async #tokenOf(hold: Hold): Promise<number> {
    return hold.token ?? this.#server.token(this.#row.protocol, this.#places);
  }

  #checkRises(token: number): void {
    if (!(token > this.#lastToken)) throw new Error(`token ${token} follows ${this.#lastToken}`);
    this.#lastToken = token;
  }

  /** A library that was refused, or has released, must leave the lock to the next contender. */
  async #checkNothingLeft(): Promise<void> {
    const next = await orFail(this.#server.acquire('etcd', this.#places), 'leaves the lock taken');
    await next.release();
  }
}
