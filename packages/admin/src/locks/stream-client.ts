import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { RawData, WebSocket } from 'ws';
import type { LockId } from '../api.ts';
import type { FoundLock } from './lock-listing.ts';
import type { LockFilter } from './lock-query.ts';

const VISIBLE_MAX = 200;
/** Nothing more is queued for a client with this much unsent. */
const BUFFERED_BYTES_MAX = 1024 * 1024;

/** WebSocket close codes. */
const POLICY_VIOLATION = 1008;
export const TRY_AGAIN = 1013;

/** One WebSocket of `/api/stream`, and its position in the journal. */
export class StreamClient {
  readonly filter: LockFilter;
  readonly connection: Socket;
  /** The next journal entry to send; undefined before `hello`. */
  cursor: number | undefined;
  /** `LockLog.interruptions` at `hello`. */
  interruptions = 0;
  /** The part of the table that is still to be sent, last lock first. */
  table: FoundLock[] | 'scanning' | undefined;
  /** The last cluster event sent. */
  sequence = 0;
  visible: readonly LockId[] = [];
  awaitsHolders = false;
  readonly #socket: WebSocket;
  #answeredMs = performance.now();
  #ping: string | undefined;

  constructor(socket: WebSocket, filter: LockFilter, connection: Socket) {
    this.connection = connection;
    this.#socket = socket;
    this.filter = filter;
    socket.on('error', () => socket.terminate());
    socket.on('message', (data) => this.#receive(data));
    socket.on('pong', (data) => {
      if (data.toString() !== this.#ping) return;
      this.#ping = undefined;
      this.#answeredMs = performance.now();
    });
    // Pongs count against the same buffer limit as messages.
    socket.on('ping', (data) => this.hasRoom && socket.pong(data));
  }

  get isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN;
  }

  get hasRoom(): boolean {
    return this.isOpen && this.#socket.bufferedAmount < BUFFERED_BYTES_MAX;
  }

  send(message: Buffer): void {
    this.#socket.send(message, { binary: false });
  }

  /** Call it regularly. A client answers a ping only after reading everything sent before it. */
  dropIfStalled(stalledMs: number): void {
    if (performance.now() - this.#answeredMs > stalledMs) this.#socket.terminate();
    else if (this.#ping === undefined && this.isOpen) {
      this.#ping = String(this.#answeredMs);
      this.#socket.ping(this.#ping);
    }
  }

  close(code: number, reason: string): void {
    this.table = undefined;
    this.#socket.close(code, reason);
  }

  #receive(data: RawData): void {
    const visible = parseVisible(data.toString());
    if (visible !== undefined) this.visible = visible;
    else this.close(POLICY_VIOLATION, `expected type "visible" with at most ${VISIBLE_MAX} locks`);
  }
}

function parseVisible(text: string): LockId[] | undefined {
  try {
    const { type, locks } = JSON.parse(text) as { type: unknown; locks: unknown };
    if (type !== 'visible' || !Array.isArray(locks) || locks.length > VISIBLE_MAX) return undefined;
    const ids = (locks as LockId[]).map(({ protocol, name }) => ({ protocol, name }));
    const isValid = ids.every(
      (id) => typeof id.protocol === 'string' && typeof id.name === 'string',
    );
    return isValid ? ids : undefined;
  } catch {
    return undefined;
  }
}
