import { onAbort, waitFor } from '../async/wait.ts';
import type { Stream } from '../connection/channel.ts';
import type { Connection } from '../connection/connection.ts';
import type { Failure } from '../connection/failure.ts';
import type { Session } from '../connection/session.ts';
import type { Method } from '../etcd.ts';

const REFUSED_LOGIN_PAUSE_MS = 1000;

/** A stream that is opened again on each new session, from `start` until `stop`. */
export class FailoverStream<Request, Reply> {
  readonly #connection: Connection;
  readonly #method: Method<Request, Reply>;
  readonly #onOpen: () => (reply: Reply) => void;
  #running: AbortController | undefined;
  #open: { session: Session; stream: Stream<Request> } | undefined;

  /** `onOpen` sends the first requests, and returns the receiver for that stream's replies. */
  constructor(
    connection: Connection,
    method: Method<Request, Reply>,
    onOpen: () => (reply: Reply) => void,
  ) {
    this.#connection = connection;
    this.#method = method;
    this.#onOpen = onOpen;
  }

  get isOpen(): boolean {
    return this.#open?.session.retired.aborted === false;
  }

  start(): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    void this.#keepOpen(this.#running.signal);
  }

  stop(): void {
    this.#running?.abort();
    this.#open?.stream.cancel();
    this.#running = undefined;
    this.#open = undefined;
  }

  /** Does nothing between two streams: `onOpen` sends what is still needed. */
  write(request: Request): void {
    if (this.isOpen) this.#open?.stream.write(request);
  }

  fail(failure: Failure): void {
    if (this.#open !== undefined) this.#connection.failed(this.#open.session, failure);
  }

  async #keepOpen(stopped: AbortSignal): Promise<void> {
    const connection = this.#connection;
    while (!stopped.aborted && !connection.isClosed) {
      const session = await connection
        .session()
        .catch(() => waitFor(REFUSED_LOGIN_PAUSE_MS, stopped).catch(() => undefined));
      if (!session || session.retired.aborted || stopped.aborted) continue;
      const stream = session.stream(
        this.#method,
        (reply) => receive(reply),
        (failure) => stopped.aborted || connection.failed(session, failure),
      );
      this.#open = { session, stream };
      const receive = this.#onOpen();
      await waitFor(Infinity, undefined, (wake) =>
        [stopped, session.retired].map((signal) => onAbort(signal, () => wake())),
      );
    }
  }
}
