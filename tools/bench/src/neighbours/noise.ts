import { setTimeout as sleep } from 'node:timers/promises';
import type { Protocol } from '../headline/rows.ts';

/** One connection of a careless client, with whatever watchers its requests notify. */
export interface Requester {
  /** Sends one request. Resolves when its reply, and all events that it causes, have arrived. */
  send(): Promise<unknown>;
  close(): void;
}

/** One way in which a client can be costly. */
export interface Noise {
  /** Begins with the protocol. */
  readonly id: string;
  readonly protocol: Protocol;
  readonly title: string;
  /** Default: 1. */
  readonly connections?: number;
  /** Requests in flight on each connection. Default: 1. */
  readonly depth?: number;
  /** After this many different requests, a connection repeats itself. Default: 1. */
  readonly cycle?: number;
  /** Default: the leader. */
  readonly at?: 'leader' | 'follower';
  /** Stores what the requests read. Call it once for a cluster. */
  prepare?(port: number): Promise<void>;
  /** `name` is unique to the connection. */
  open(port: number, name: string): Requester | Promise<Requester>;
}

const PAUSE_AFTER_ERROR_MS = 100;
let opened = 0;

export const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** Runs `step` for 0 to `count` - 1, one after the other. */
export async function inSequence(count: number, step: (index: number) => unknown): Promise<void> {
  for (let index = 0; index < count; index++) await step(index);
}

/** Each call runs the next of `steps`, in a circle. */
export function inTurn(...steps: (() => Promise<unknown>)[]): () => Promise<unknown> {
  let sent = 0;
  return () => steps[sent++ % steps.length]!();
}

/** Lets a writer wait until each of its watchers has been notified. */
export class Countdown {
  #left = 0;
  #done: () => void = () => undefined;

  readonly count = (): void => {
    if (--this.#left === 0) this.#done();
  };

  expect(count: number): Promise<void> {
    this.#left += count;
    return new Promise((resolve) => {
      this.#done = resolve;
    });
  }
}

/** A client that sends a noise's requests as fast as they are answered. */
export class CarelessClient {
  answered = 0;
  errors = 0;
  /** The longest time until a reply. With one request per connection, it is a round over them. */
  worstMs = 0;
  firstError: string | undefined;
  readonly #noise: Noise;
  readonly #requesters: readonly Requester[];
  #loops: Promise<void>[] = [];
  #isSending = false;

  private constructor(noise: Noise, requesters: readonly Requester[]) {
    this.#noise = noise;
    this.#requesters = requesters;
  }

  static async open(noise: Noise, port: number): Promise<CarelessClient> {
    const open = () => noise.open(port, `noise${++opened}`);
    return new CarelessClient(noise, await Promise.all(times(noise.connections ?? 1, open)));
  }

  start(): void {
    this.#isSending = true;
    const depth = this.#noise.depth ?? 1;
    this.#loops = this.#requesters.flatMap((one) => times(depth, () => this.#loop(one)));
  }

  /** Sends no more. True if every request was answered in time. */
  async finish(withinMs: number): Promise<boolean> {
    this.#isSending = false;
    const answered = Promise.all(this.#loops).then(() => true);
    const hasFinished = await Promise.race([answered, sleep(withinMs, false, { ref: false })]);
    this.close();
    return hasFinished;
  }

  /** Abandons the requests in flight. */
  close(): void {
    this.#isSending = false;
    for (const requester of this.#requesters) requester.close();
  }

  async #loop(requester: Requester): Promise<void> {
    while (this.#isSending) {
      try {
        const sentAtMs = performance.now();
        await requester.send();
        this.worstMs = Math.max(this.worstMs, performance.now() - sentAtMs);
        this.answered++;
      } catch (error) {
        this.errors++;
        this.firstError ??= (error as Error).message;
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
    }
  }
}
