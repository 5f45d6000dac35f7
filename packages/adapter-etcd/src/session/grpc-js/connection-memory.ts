import type { Socket } from 'node:net';
import type { BudgetHolder } from '@lockstep/listener';
import { HTTP2_LIMITS } from '../../http2/limits.ts';
import type { Shared } from '../grpc/peer.ts';
import { SMALL_RESPONSE_BYTES } from '../grpc/status.ts';

/** Upper estimates of the frame heads and window updates that go with a message. */
const overheadOf = (bytes: number): number => 64 + Math.ceil(bytes / 128);
/** Allows for pings and settings between two measurements. */
const IDLE_BYTES = 1024;

/**
 * Counts what grpc-js buffers for one connection against the limits that all connections share.
 * grpc-js does not report incomplete requests, so their size is estimated: the bytes that the
 * socket has read, less the messages that were delivered. Over a limit the connection is closed.
 */
export class ConnectionMemory implements BudgetHolder {
  readonly #socket: Socket;
  readonly #shared: Shared;
  #measuredBytesRead = 0;
  /** Bytes read since the last measurement that are known to be no longer buffered. */
  #explainedBytes = 0;
  #unfinishedBytes = 0;
  #unreadBytes = 0;

  constructor(socket: Socket, shared: Shared) {
    this.#socket = socket;
    this.#shared = shared;
    socket.once('close', () => {
      shared.unfinished.hold(this, 0);
      shared.unread.hold(this, 0);
    });
  }

  get bytes(): number {
    return this.#unfinishedBytes + this.#unreadBytes;
  }

  callStarted(): void {
    this.#explainedBytes += HTTP2_LIMITS.headerBytesMax;
  }

  messageReceived(bytes: number): void {
    this.#explainedBytes += bytes + overheadOf(bytes);
  }

  messageSent(bytes: number): void {
    this.#explainedBytes += overheadOf(bytes);
  }

  /** Charges a unary response until the returned function is called. Undefined if no room. */
  holdResponse(bytes: number): (() => void) | undefined {
    this.messageSent(bytes);
    if (bytes <= SMALL_RESPONSE_BYTES) return () => undefined;
    if (this.#unreadBytes > HTTP2_LIMITS.unsentBytesMax) return undefined;
    this.#addUnread(bytes);
    return () => this.#addUnread(-bytes);
  }

  #addUnread(bytes: number): void {
    this.#unreadBytes += bytes;
    if (!this.#socket.destroyed) this.#shared.unread.hold(this, this.#unreadBytes);
  }

  measure(): void {
    const { bytesRead, destroyed } = this.#socket;
    const growth = bytesRead - this.#measuredBytesRead - this.#explainedBytes - IDLE_BYTES;
    const before = this.#unfinishedBytes;
    this.#measuredBytesRead = bytesRead;
    this.#explainedBytes = 0;
    this.#unfinishedBytes = Math.max(0, before + growth);
    if (destroyed || this.#unfinishedBytes === before) return;
    this.#shared.unfinished.hold(this, this.#unfinishedBytes);
  }

  giveUp(): void {
    this.#socket.destroy();
  }
}
