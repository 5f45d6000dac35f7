import type { Socket } from 'node:net';
import { pauseFirmly } from '@lockstep/listener';
import { BinaryFormatError, type MemberId } from '@lockstep/model';
import type { RawData, WebSocket } from 'ws';
import { decodeHandshake, encodeHandshake, type Handshake, refusal } from './handshake.ts';
import { Pacer } from './pacer.ts';
import { SMALL_FRAME_BYTES_MAX, smallFrame } from './small-frame.ts';

/** Close code of a refused handshake; the reason says why. */
const CLOSE_REFUSED = 4001;
const HANDSHAKE_TIMEOUT_MS = 5000;
/**
 * While a frame arrives slowly, the receiver sends this as an unsolicited pong (RFC 6455 §5.5.3).
 * The sender's own pings may be stuck behind the frame.
 */
const RECEIPT = Uint8Array.of(1);
const RECEIPT_INTERVAL_MS = 100;
/** The most that a ping or pong takes on the wire. */
const PING_BYTES = 7;

export interface ConnectionEvents {
  /** Returns a refusal, or undefined to accept. Called once cluster and member ids match. */
  verify(theirs: Handshake): string | undefined;
  /** Called when this side sends its handshake. */
  locations?(): Handshake['locations'];
  /** The handshake is done; frames follow. */
  open(connection: Connection): void;
  frame(connection: Connection, frame: Uint8Array): void;
  /** See `NetworkHandler.advanced`. */
  advanced(connection: Connection, direction: 'in' | 'out'): void;
  /** A ping was answered. */
  roundTrip?(member: MemberId, seconds: number): void;
  /** Called exactly once, even if the connection never opened. */
  closed(connection: Connection, reason: string): void;
}

/** One WebSocket between two members, from its handshake to its end. */
export class Connection {
  readonly dialled: boolean;
  readonly tcp: Socket;
  readonly #socket: WebSocket;
  readonly #own: Handshake;
  readonly #events: ConnectionEvents;
  readonly #timer: NodeJS.Timeout;
  readonly #pacer = new Pacer({
    nowMs: () => performance.now(),
    write: (bytes, isFirst, isLast) => this.#write(bytes, isFirst, isLast),
    ping: () => this.#socket.ping(),
  });
  #theirs: Handshake | undefined;
  #closed = false;
  #reason = '';
  /** Whether any byte was received since the last `checkAlive`. */
  #heard = true;
  /** The next round trip is reported. */
  #isTimed = false;
  /** How much of the chunk being read is known not to belong to an unfinished frame. */
  #explainedBytes = 0;
  /** Undefined between frames. */
  #receiptDueMs: number | undefined;

  /** `socket` must be open, and runs over `tcp`. The connecting side sends its handshake first. */
  constructor(
    socket: WebSocket,
    tcp: Socket,
    dialled: boolean,
    own: Handshake,
    events: ConnectionEvents,
  ) {
    this.#socket = socket;
    this.tcp = tcp;
    this.dialled = dialled;
    this.#own = own;
    this.#events = events;
    this.#timer = setTimeout(() => this.end('no handshake in time'), HANDSHAKE_TIMEOUT_MS);
    this.#timer.unref();
    socket.on('message', (data, isBinary) => this.#receive(data, isBinary));
    socket.on('ping', () => {
      this.#explainedBytes += PING_BYTES;
    });
    socket.on('pong', (payload) => this.#pong(payload.length > 0));
    pauseFirmly(tcp);
    tcp.on('data', (chunk: Uint8Array) => this.#read(chunk));
    socket.on('error', (error) => {
      this.#reason ||= error.message;
    });
    socket.on('close', (code, reason) => {
      this.#closeOnce(this.#reason || reason.toString() || `the peer disconnected (${code})`);
    });
    // ws reports a dead peer some iterations later. Meanwhile its waiters would be given jobs.
    for (const event of ['end', 'error']) {
      tcp.prependOnceListener(event, () => {
        if (socket.readyState === socket.OPEN) this.#closeOnce('the peer disconnected (1006)');
      });
    }
    if (dialled) this.#sendHandshake(own);
  }

  /** The other side's handshake; undefined until it is accepted. */
  get theirs(): Handshake | undefined {
    return this.#theirs;
  }

  get unsentBytes(): number {
    return this.#pacer.queuedBytes + this.#socket.bufferedAmount;
  }

  /** Takes ownership of `frame`. */
  send(frame: Uint8Array): void {
    // The frame and its ping share one system call.
    const hasPing = this.#pacer.pingsAfter(frame.length);
    if (hasPing) this.tcp.cork();
    this.#pacer.send(frame);
    if (hasPing) this.tcp.uncork();
  }

  #write(bytes: Uint8Array, isFirst: boolean, isLast: boolean): void {
    const socket = this.#socket;
    const isSmall = isFirst && isLast && bytes.length <= SMALL_FRAME_BYTES_MAX;
    // Without compression ws has no queue of its own, so frames on both paths stay in order.
    if (!isSmall || socket.readyState !== socket.OPEN) socket.send(bytes, { fin: isLast });
    else this.tcp.write(smallFrame(bytes, this.dialled));
  }

  /** Ends the connection if nothing was received since the last call. Otherwise sends a ping. */
  checkAlive(): void {
    if (!this.#heard) {
      this.end('nothing heard');
      return;
    }
    this.#heard = false;
    if (this.#theirs === undefined) return;
    this.#isTimed = true;
    this.#pacer.ping();
  }

  /** Drops the connection at once; `closed` follows before this returns. */
  end(reason: string): void {
    this.#reason ||= reason;
    this.#socket.terminate();
    this.#closeOnce(this.#reason);
  }

  #refuse(reason: string): void {
    this.#reason ||= `refused: ${reason}`;
    this.#socket.close(CLOSE_REFUSED, reason.slice(0, 120));
    this.#closeOnce(this.#reason);
  }

  #closeOnce(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#events.closed(this, reason);
  }

  /** Runs after ws has parsed the chunk and emitted its events. */
  #read(chunk: Uint8Array): void {
    const isPart = chunk.length > this.#explainedBytes;
    this.#heard = true;
    this.#explainedBytes = 0;
    if (!isPart || this.#closed || this.#theirs === undefined) return;
    const nowMs = performance.now();
    this.#receiptDueMs ??= nowMs + RECEIPT_INTERVAL_MS;
    if (nowMs < this.#receiptDueMs) return;
    this.#receiptDueMs = nowMs + RECEIPT_INTERVAL_MS;
    this.#socket.pong(RECEIPT);
    this.#events.advanced(this, 'in');
  }

  #pong(isReceipt: boolean): void {
    this.#explainedBytes += PING_BYTES;
    if (this.#closed || this.#theirs === undefined) return;
    if (isReceipt || this.#pacer.queuedBytes > 0) this.#events.advanced(this, 'out');
    if (isReceipt) return;
    this.tcp.cork();
    const roundTripMs = this.#pacer.answered();
    this.tcp.uncork();
    if (roundTripMs === undefined || !this.#isTimed) return;
    this.#isTimed = false;
    this.#events.roundTrip?.(this.#theirs.member, roundTripMs / 1000);
  }

  #receive(data: RawData, isBinary: boolean): void {
    if (this.#closed) return;
    this.#explainedBytes = Number.POSITIVE_INFINITY;
    this.#receiptDueMs = undefined;
    if (!isBinary || !(data instanceof Uint8Array)) {
      this.#refuse('text frames are not supported');
      return;
    }
    if (this.#theirs !== undefined) this.#events.frame(this, data);
    else this.#shakeHands(data);
  }

  #sendHandshake(own: Handshake): void {
    this.#socket.send(encodeHandshake({ ...own, locations: this.#events.locations?.() }));
  }

  #shakeHands(bytes: Uint8Array): void {
    let theirs: Handshake;
    try {
      theirs = decodeHandshake(bytes);
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      this.#refuse(error.message);
      return;
    }
    const own = { ...this.#own, target: this.dialled ? this.#own.target : theirs.member };
    const reason =
      refusal({ ...this.#own, target: this.dialled ? this.#own.target : 0 }, theirs) ??
      this.#events.verify(theirs);
    if (reason !== undefined) {
      this.#refuse(reason);
      return;
    }
    clearTimeout(this.#timer);
    this.#theirs = theirs;
    if (!this.dialled) this.#sendHandshake({ ...own, channel: theirs.channel });
    this.#events.open(this);
  }
}
