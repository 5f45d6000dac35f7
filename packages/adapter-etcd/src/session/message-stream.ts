import { writeUint32 } from '../http2/protocol.ts';
import type { LeaderMonitor } from '../local/leader-monitor.ts';
import type { RpcCount } from '../local/rpc-counts.ts';
import type { EtcdServer } from '../local/server.ts';
import { BackPressure, type RequestFlow } from '../wire/back-pressure.ts';
import type { Call, RpcError, StreamCall } from '../wire/call.ts';
import type { ClientConnection } from '../wire/connection.ts';
import { StatusCode } from '../wire/errors.ts';
import { encodeBytes } from '../wire/rpc.ts';

/** Precedes each message: one byte for the compression flag, and four for the length. */
export const PREFIX = new Uint8Array(5);
export const PREFIX_BYTES = PREFIX.length;

/** The transport of one stream. */
export interface Carrier extends Call, RequestFlow {
  readonly connection: ClientConnection;
  onRequest(listener: (request: unknown) => void): void;
  onHalfClose(listener: () => void): void;
  /** Queues a message with its prefix; `sent` runs when it left this process's buffers. */
  write(frame: Uint8Array, sent: () => void): void;
  /** Ends the stream after what was queued. */
  end(error?: RpcError): void;
}

/** The last response and its frame, since all watchers of a key may get the same response. */
let last: { response: unknown; frame: Uint8Array } | undefined;
/** Fits one event with its previous value. A larger frame would stay in memory too long. */
const LAST_BYTES_MAX = 4 * 1024 * 1024;

/** A gRPC stream as services see it. It adds metrics, back pressure and ending on drain. */
export class MessageStream<Q, S> implements StreamCall<Q, S> {
  readonly #carrier: Carrier;
  readonly #count: RpcCount;
  readonly #pressure: BackPressure;
  readonly #open: EtcdServer['streams'];
  #ended = false;

  constructor(carrier: Carrier, count: RpcCount, open: EtcdServer['streams']) {
    this.#carrier = carrier;
    this.#count = count;
    count.started += 1;
    this.#open = open;
    open.add(this);
    carrier.connection.streams = (carrier.connection.streams ?? new Set()).add(this);
    this.onCancelled(() => {
      this.#forget();
      if (this.#ended) return;
      this.#ended = true;
      count.ended(StatusCode.Cancelled);
    });
    this.#pressure = new BackPressure(carrier);
  }

  get carrier(): Carrier {
    return this.#carrier;
  }

  #forget(): void {
    this.#open.delete(this);
    this.connection.streams?.delete(this);
  }

  get cancelled(): boolean {
    return this.#carrier.cancelled;
  }

  get connection(): ClientConnection {
    return this.#carrier.connection;
  }

  get origin(): string | undefined {
    return this.#carrier.origin;
  }

  get trusted(): boolean | undefined {
    return this.#carrier.trusted;
  }

  get certificateName(): string | undefined {
    return this.#carrier.certificateName;
  }

  metadata(name: string): string | undefined {
    return this.#carrier.metadata(name);
  }

  onCancelled(listener: () => void): void {
    this.#carrier.onCancelled(listener);
  }

  cutWithoutLeader(monitor: LeaderMonitor): void {
    const undo = monitor.watch((error) => this.end(error));
    this.onCancelled(undo);
  }

  onRequest(listener: (request: Q) => void): void {
    this.#carrier.onRequest(listener as (request: unknown) => void);
  }

  onHalfClose(listener: () => void): void {
    this.#carrier.onHalfClose(listener);
  }

  send(response: S, sent?: () => void): number {
    if (this.#ended) return 0;
    let frame = last?.response === response ? last.frame : undefined;
    if (frame === undefined) {
      frame = encodeBytes(this.#count.rpc.response, response, PREFIX);
      writeUint32(frame, 1, frame.length - PREFIX_BYTES);
      last = frame.length > LAST_BYTES_MAX ? undefined : { response, frame };
    }
    const bytes = frame.length - PREFIX_BYTES;
    this.#count.sentBytes += bytes;
    this.connection.client.bytesOut += bytes;
    const done = this.#pressure.queued(bytes);
    this.#carrier.write(frame, () => {
      done();
      sent?.();
    });
    return bytes;
  }

  pause(): void {
    this.#pressure.hold(true);
  }

  resume(): void {
    this.#pressure.hold(false);
  }

  end(error?: RpcError): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#forget();
    this.#count.ended(error?.code);
    this.#carrier.end(error);
  }
}
