import type { Socket } from 'node:net';
import { BinaryFormatError, type MemberId } from '@lockstep/model';
import type { RawData, WebSocket } from 'ws';
import { decodeHandshake, encodeHandshake, type Handshake, refusal } from './handshake.ts';
import { SMALL_FRAME_BYTES_MAX, smallFrame } from './small-frame.ts';

/** Close code of a refused handshake; the reason says why. */
const CLOSE_REFUSED = 4001;
const HANDSHAKE_TIMEOUT_MS = 5000;

export interface ConnectionEvents {
  /** Returns a refusal, or undefined to accept. Called once cluster and member ids match. */
  verify(theirs: Handshake): string | undefined;
  /** The handshake is done; frames follow. */
  open(connection: Connection): void;
  frame(connection: Connection, frame: Uint8Array): void;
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
  #theirs: Handshake | undefined;
  #closed = false;
  #reason = '';
  /** Whether anything was received since the last `checkAlive`. */
  #heard = true;
  #pingedMs = 0;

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
    socket.on('pong', () => {
      this.#heard = true;
      const seconds = (performance.now() - this.#pingedMs) / 1000;
      if (this.#theirs !== undefined) events.roundTrip?.(this.#theirs.member, seconds);
    });
    socket.on('error', (error) => {
      this.#reason ||= error.message;
    });
    socket.on('close', (code, reason) => {
      this.#closeOnce(this.#reason || reason.toString() || `the peer disconnected (${code})`);
    });
    if (dialled) this.#socket.send(encodeHandshake(own));
  }

  /** The other side's handshake; undefined until it is accepted. */
  get theirs(): Handshake | undefined {
    return this.#theirs;
  }

  get unsentBytes(): number {
    return this.#socket.bufferedAmount;
  }

  /** Takes ownership of `frame`. */
  send(frame: Uint8Array): void {
    const socket = this.#socket;
    // Without compression ws has no queue of its own, so frames on both paths stay in order.
    if (frame.length > SMALL_FRAME_BYTES_MAX || socket.readyState !== socket.OPEN)
      socket.send(frame);
    else this.tcp.write(smallFrame(frame, this.dialled));
  }

  /** Ends the connection if nothing was received since the last call. Otherwise sends a ping. */
  checkAlive(): void {
    if (!this.#heard) {
      this.end('nothing heard');
      return;
    }
    this.#heard = false;
    if (this.#theirs === undefined) return;
    this.#pingedMs = performance.now();
    this.#socket.ping();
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

  #receive(data: RawData, isBinary: boolean): void {
    if (this.#closed) return;
    this.#heard = true;
    if (!isBinary || !(data instanceof Uint8Array)) {
      this.#refuse('text frames are not supported');
      return;
    }
    if (this.#theirs !== undefined) this.#events.frame(this, data);
    else this.#shakeHands(data);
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
    if (!this.dialled) this.#socket.send(encodeHandshake({ ...own, channel: theirs.channel }));
    this.#events.open(this);
  }
}
