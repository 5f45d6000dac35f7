import type { RequestFlow } from '../../wire/back-pressure.ts';
import type { RpcError } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { StatusCode } from '../../wire/errors.ts';
import { refusals } from '../grpc/status.ts';
import { fromJson } from './json-codec.ts';
import { JsonFormatError, JsonSplitter, parseJson } from './json-text.ts';

/** The type of the requests of one path, and their limits. */
export interface RequestFormat {
  readonly type: string;
  readonly bytesMax: number;
  readonly valuesMax: number;
}

export interface RequestListener {
  request(request: unknown, bytes: number): void;
  /** No more requests follow: the input has ended, or it cannot be read. */
  ended(error: RpcError | undefined): void;
}

/** Reads the JSON requests of an HTTP body or a WebSocket, each as soon as it is complete. */
export class RequestReader implements RequestFlow {
  readonly #format: RequestFormat;
  readonly #source: RequestFlow;
  readonly #connection: ClientConnection;
  readonly #listener: RequestListener;
  readonly #splitter = new JsonSplitter();
  #isPaused = false;
  /** Since the last request. */
  #pushedBytes = 0;
  #isScheduled = false;
  #hasAllInput = false;
  #isStopped = false;

  constructor(
    format: RequestFormat,
    source: RequestFlow,
    connection: ClientConnection,
    listener: RequestListener,
  ) {
    this.#format = format;
    this.#source = source;
    this.#connection = connection;
    this.#listener = listener;
    // An empty body is a request too, and must not have the date of the one before.
    connection.client.input.received(0, true);
  }

  push(chunk: Buffer): void {
    if (this.#isStopped) return;
    // A request may start long after its client has gone, and is then judged by this date.
    this.#connection.client.input.received(chunk.length, true);
    this.#splitter.push(chunk);
    this.#pushedBytes += chunk.length;
    this.#connection.callBytes += chunk.length;
    this.#read();
  }

  endInput(): void {
    this.#hasAllInput = true;
    this.#read();
  }

  /** Discards the rest of the input. */
  stop(): void {
    this.#isStopped = true;
    this.#forgetPushed();
    this.#source.resume();
  }

  #forgetPushed(): void {
    this.#connection.callBytes -= this.#pushedBytes;
    this.#pushedBytes = 0;
  }

  pause(): void {
    this.#isPaused = true;
    if (!this.#isStopped) this.#source.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#read();
  }

  /** The source is paused while the flow holds the reader back. */
  #read(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#connection.read(this.#pushedBytes, () => {
      this.#isScheduled = this.#step();
      return this.#isScheduled;
    });
    if (this.#isScheduled && !this.#isStopped) this.#source.pause();
  }

  /** Returns true if another request may be ready. */
  #step(): boolean {
    if (this.#isPaused || this.#isStopped) return false;
    const bytes = this.#pushedBytes;
    const { request, error } = this.#next();
    if (request !== undefined) this.#listener.request(request, bytes);
    else if (error !== undefined || this.#hasAllInput) {
      this.stop();
      this.#listener.ended(error);
    } else this.#source.resume();
    return request !== undefined;
  }

  /** Returns neither a request nor an error if more input is needed. */
  #next(): { readonly request?: unknown; readonly error?: RpcError } {
    const { type, bytesMax, valuesMax } = this.#format;
    try {
      const object = this.#splitter.next();
      const bytes = object?.length ?? this.#splitter.incompleteBytes;
      if (bytes > bytesMax) return { error: refusals.size(bytes, bytesMax) };
      if (object !== undefined) {
        this.#connection.count(bytes);
        this.#forgetPushed();
        return { request: fromJson(type, parseJson(object.toString(), valuesMax)) };
      }
      if (this.#hasAllInput && bytes > 0) throw new JsonFormatError('unexpected EOF');
      return {};
    } catch (error) {
      if (!(error instanceof JsonFormatError || error instanceof SyntaxError)) throw error;
      return { error: { code: StatusCode.InvalidArgument, message: error.message } };
    }
  }
}
