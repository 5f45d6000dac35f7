import type { ServerResponse } from 'node:http';
import { HeldResponse } from './held-response.ts';

/**
 * Detects when an HTTP handler has stopped writing. A closed connection does not show that: Express
 * handlers return no promise, and keep running after their client disconnects.
 */
export class HandlerRun {
  readonly held: HeldResponse;
  /** Resolves when the handler has finished or given up; rejects with what it threw. */
  readonly done: Promise<void>;
  readonly #response: ServerResponse;
  readonly #graceMs: number;
  #resolve: () => void = () => undefined;
  #isPending = true;
  #isAsync = false;
  #isGivenUp = false;
  #grace: NodeJS.Timeout | undefined;

  constructor(
    response: ServerResponse,
    handler: () => unknown,
    maxBytes: number | undefined,
    graceMs: number,
  ) {
    this.#response = response;
    this.#graceMs = graceMs;
    this.#watchConnection();
    this.held = new HeldResponse(response, maxBytes, () => this.#check());
    this.done = new Promise<void>((resolve, reject) => {
      this.#resolve = resolve;
      const result = handler() as PromiseLike<unknown> | undefined;
      this.#isAsync = typeof result?.then === 'function';
      this.#check();
      Promise.resolve(result).then(() => {
        this.#isPending = false;
        this.#isGivenUp ||= this.#isAsync && response.destroyed;
        this.#check();
      }, reject);
    }).finally(() => clearTimeout(this.#grace));
  }

  #check(): void {
    const { isEnded, isDestroyed } = this.held;
    if (!this.#isPending && (isEnded || isDestroyed || this.#isGivenUp)) this.#resolve();
    else if (isEnded && this.#isAsync) this.held.reportSent();
  }

  #giveUp(): void {
    this.#isGivenUp = true;
    this.#check();
  }

  #watchConnection(): void {
    const response = this.#response;
    const { socket } = response.req;
    let isTimedOut = false;
    const onTimeout = (): void => {
      isTimedOut = true;
    };
    socket.on('timeout', onTimeout);
    response.once('close', () => {
      socket.off('timeout', onTimeout);
      if (this.held.isEnded) return;
      // Express destroys the socket when a handler fails after it has begun to answer.
      const isByServer = !socket.readableEnded && !socket.errored && !isTimedOut;
      if (this.#graceMs === 0 || (isByServer && response.headersSent)) return this.#giveUp();
      // A stream that was piped into the response stops without ending it.
      response.once('unpipe', () => this.#giveUp());
      this.#grace = setTimeout(() => this.#giveUp(), Math.min(this.#graceMs, 2 ** 31 - 1)).unref();
    });
  }
}
