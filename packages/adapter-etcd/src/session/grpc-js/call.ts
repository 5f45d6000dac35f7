import {
  Metadata,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { asBuffer } from '@lockstep/model';
import { type RpcError, rpcError } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { stopIfWrong } from '../../wire/stop-if-wrong.ts';
import type { Method, MethodCall } from '../grpc/methods.ts';
import type { Peer } from '../grpc/peer.ts';
import { REFUSALS, refusals } from '../grpc/status.ts';
import { reportLimit } from '../limit-errors.ts';
import { PREFIX_BYTES } from '../message-stream.ts';
import type { ConnectionMemory } from './connection-memory.ts';

type Stream = ServerWritableStream<Buffer, Buffer> | ServerDuplexStream<Buffer, Buffer>;

/** The part of a grpc-js call that every kind of RPC has. */
interface Surface {
  readonly cancelled: boolean;
  readonly metadata: Metadata;
  /** grpc-js emits `cancelled` at the end of every call, also after a response. */
  once(event: 'cancelled', listener: () => void): unknown;
}

export interface CallContext {
  readonly peer: Peer;
  readonly memory: ConnectionMemory;
}

/** Longer status messages exceed the header limits of clients. */
const DETAILS_LENGTH_MAX = 1000;

/** The round trip through bytes replaces a cut surrogate pair, which grpc-js cannot encode. */
const statusOf = ({ code, message }: RpcError): { code: number; details: string } => ({
  code,
  details: Buffer.from(message.slice(0, DETAILS_LENGTH_MAX)).toString(),
});

/** Adapts a grpc-js call to `MethodCall`. Messages pass through grpc-js as bytes. */
export class GrpcJsCall implements MethodCall {
  readonly #surface: Surface;
  readonly #method: Method;
  readonly #context: CallContext;
  /** A unary call has a callback, every other call a stream. */
  #respond: sendUnaryData<Buffer> | undefined;
  #stream: Stream | undefined;
  /** The requests of a bidirectional stream, until the client half-closes it. */
  #requests: ServerDuplexStream<Buffer, Buffer> | undefined;
  readonly #cancelListeners: (() => void)[] = [];
  #request: ((request: unknown) => void) | undefined;
  #halfClose: (() => void) | undefined;
  #isEnded = false;
  #isPaused = false;
  #isReadScheduled = false;
  /** The size of a stream's last request stands in for that of the next, which is not known. */
  #lastBytes = 0;

  constructor(surface: Surface, method: Method, context: CallContext) {
    this.#surface = surface;
    this.#method = method;
    this.#context = context;
    context.memory.callStarted();
    this.connection.userAgent ??= this.metadata('user-agent');
    surface.once('cancelled', () => {
      for (const listener of this.#cancelListeners) listener();
    });
  }

  runUnary({ request }: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>): void {
    this.#respond = respond;
    this.#runWith(request);
  }

  runServerStream(stream: ServerWritableStream<Buffer, Buffer>): void {
    this.#stream = stream;
    this.#runWith(stream.request);
  }

  runBidi(stream: ServerDuplexStream<Buffer, Buffer>): void {
    this.#stream = stream;
    this.#requests = stream;
    this.#enqueue(0, () => this.#method.run(this, undefined));
    stream.on('readable', () => this.#scheduleRead());
    stream.on('end', () => this.#scheduleRead());
  }

  #runWith(bytes: Buffer): void {
    const run = (request: unknown): void => this.#method.run(this, request);
    this.#enqueue(bytes.length, () => this.#decode(bytes, run));
  }

  #scheduleRead(): void {
    if (this.#isReadScheduled) return;
    this.#isReadScheduled = true;
    this.#enqueue(this.#lastBytes, () => {
      this.#isReadScheduled = false;
      this.#read();
    });
  }

  /** Takes requests only while the handler wants them, so that flow control stops the client. */
  #read(): void {
    const requests = this.#requests;
    if (requests === undefined || this.#isPaused) return;
    const bytes: Buffer | null = requests.read();
    if (bytes !== null) {
      this.#lastBytes = bytes.length;
      this.#decode(bytes, (request) => this.#request?.(request));
      this.#scheduleRead();
    } else if (requests.readableEnded) {
      this.#requests = undefined;
      this.#halfClose?.();
    }
  }

  #decode(bytes: Buffer, handle: (request: unknown) => void): void {
    this.connection.count(bytes.length);
    const { requestBytesMax } = this.#method;
    if (bytes.length > requestBytesMax) {
      this.end(refusals.size(bytes.length, requestBytesMax));
      return;
    }
    let request: unknown;
    try {
      request = this.#method.decode(bytes);
    } catch {
      this.end(REFUSALS.notDecoded);
      return;
    }
    handle(request);
  }

  /** Runs in the connection's flow, unless the call has ended. */
  #enqueue(bytes: number, work: () => void): void {
    this.connection.read(bytes, () => {
      if (this.cancelled) return;
      try {
        work();
      } catch (error) {
        this.end(REFUSALS.failed);
        stopIfWrong(error);
      }
    });
  }

  metadata(name: string): string | undefined {
    return this.#surface.metadata.get(name)[0]?.toString();
  }

  get connection(): ClientConnection {
    return this.#context.peer.connection;
  }

  get origin(): string {
    return this.#context.peer.origin;
  }

  get trusted(): boolean {
    return this.#context.peer.trusted;
  }

  get certificateName(): string | undefined {
    return this.#context.peer.certificateName;
  }

  get cancelled(): boolean {
    return this.#isEnded || this.#surface.cancelled;
  }

  onCancelled(listener: () => void): void {
    if (this.cancelled) listener();
    else this.#cancelListeners.push(listener);
  }

  onRequest(listener: (request: unknown) => void): void {
    this.#request = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#halfClose = listener;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#scheduleRead();
  }

  open(): void {
    if (!this.cancelled) this.#stream?.sendMetadata(new Metadata());
  }

  write(frame: Uint8Array, sent: () => void): void {
    if (this.cancelled) return;
    this.#context.memory.messageSent(frame.length);
    this.#stream?.write(asBuffer(frame).subarray(PREFIX_BYTES), (error?: Error | null) => {
      if (!error) sent();
    });
  }

  holdResponse(bytes: number): (() => void) | undefined {
    return this.#context.memory.holdResponse(bytes);
  }

  answer(first: Uint8Array, rest?: readonly Buffer[]): void {
    if (this.cancelled) return;
    const frame = rest === undefined ? first : Buffer.concat([first, ...rest]);
    const release = this.holdResponse(frame.length);
    if (release === undefined) {
      this.end(rpcError('TOO_MANY_REQUESTS'));
      return;
    }
    this.#cancelListeners.push(release);
    this.#isEnded = true;
    this.#respond?.(null, asBuffer(frame).subarray(PREFIX_BYTES));
  }

  end(error?: RpcError): void {
    if (this.cancelled) return;
    if (error !== undefined) reportLimit(error);
    this.#isEnded = true;
    if (this.#stream === undefined) this.#respond?.(statusOf(error ?? REFUSALS.failed));
    else if (error === undefined) this.#stream.end();
    else this.#stream.emit('error', statusOf(error));
  }
}
