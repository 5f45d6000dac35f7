import type { Stream } from '../seed.ts';
import type { Life, World } from '../world.ts';
import { Pipe } from './pipe.ts';

/** An adapter's session at the member's end of a socket. */
export interface ServerEnd {
  receive(chunk: Buffer): void;
  drained(): void;
  close(): void;
  /** What the Redis and the ZooKeeper listener call at a FIN. */
  receivedAll?(): void;
  hungUp?(): void;
  /** What the Redis listener calls when a write fails. */
  disconnected?(): void;
  /** `obl`: the bytes of the replies that a Redis session will write at the end of this turn. */
  readonly buffers?: { readonly obl: number };
}

export interface ClientEnd {
  bytes(chunk: Buffer): void;
  /** Called once, after the last bytes. */
  closed(): void;
}

/** The size of the kernel's send buffer. */
const KERNEL_BYTES = 16_384;
/** Node emits 'drain' only after this many bytes were unsent. */
const HIGH_WATER_BYTES = 16_384;
/** The longest time that a client needs to notice a dead machine. */
const NOTICE_US = 400_000;

/**
 * A TCP connection between a client and an adapter. Bytes arrive in order, and a request may be
 * split anywhere. It serves as the socket of both the Redis and the ZooKeeper adapter.
 */
export class SimSocket {
  readonly address = '127.0.0.1:40000';
  readonly localAddress = '127.0.0.1:1';
  readonly port = 40_000;
  server: ServerEnd | undefined;
  /** The member's last answer before it saw a FIN, whether or not the client has read it. */
  lastWritten: Buffer | undefined;
  readonly #world: World;
  readonly #stream: Stream;
  readonly #life: Life;
  readonly #client: ClientEnd;
  readonly #toServer: Pipe;
  readonly #toClient: Pipe;
  #inFlight = 0;
  #sawFin = false;
  /** What the member had answered at the FIN, but not yet written. */
  #answeredBytes = 0;
  /** The client's kernel has answered a write with a reset, so the next write fails. */
  #isRefusing = false;
  #wasFull = false;
  #serverOver = false;
  #clientOver = false;

  constructor(world: World, stream: Stream, life: Life, meanUs: number, client: ClientEnd) {
    this.#world = world;
    this.#stream = stream;
    this.#life = life;
    this.#client = client;
    this.#toServer = new Pipe(world, stream, life, meanUs);
    this.#toClient = new Pipe(world, stream, undefined, meanUs);
  }

  // ---- the member's end ---------------------------------------------------------------------

  write(bytes: Uint8Array): void {
    if (this.#serverOver) return;
    if (this.#isRefusing && this.server?.disconnected) {
      this.#serverOver = true;
      this.#world.after(0, this.#life, 'pipe', () => this.server?.disconnected?.());
      return;
    }
    // Copy, because the writer may reuse its buffer.
    const chunk = Buffer.from(bytes);
    if (!this.#sawFin) this.lastWritten = chunk;
    else if (this.#answeredBytes > 0) this.lastWritten = chunk.subarray(0, this.#answeredBytes);
    this.#answeredBytes = 0;
    this.#inFlight += chunk.length;
    if (this.unsentBytes() >= HIGH_WATER_BYTES) this.#wasFull = true;
    this.#toClient.send(() => this.#arrived(chunk));
  }

  #arrived(chunk: Buffer): void {
    this.#inFlight -= chunk.length;
    if (this.#wasFull && this.unsentBytes() === 0) {
      this.#wasFull = false;
      this.#world.after(1, this.#life, 'drain', () => {
        if (!this.#serverOver) this.server?.drained();
      });
    }
    if (this.#clientOver) this.#isRefusing = this.#sawFin;
    else this.#client.bytes(chunk);
  }

  /** Closes once everything written has arrived. */
  end(): void {
    if (this.#serverOver) return;
    this.#serverOver = true;
    this.#toClient.send(() => {
      this.#closed();
      this.#toServer.send(() => this.server?.close());
    });
  }

  /** Closes at once. Bytes in flight may be lost. */
  destroy(): void {
    if (this.#serverOver) return;
    this.#serverOver = true;
    this.#over(0);
  }

  pause(): void {
    this.#toServer.hold();
  }

  resume(): void {
    this.#toServer.resume();
  }

  unsentBytes(): number {
    return Math.max(0, this.#inFlight - KERNEL_BYTES);
  }

  // ---- the client's end ---------------------------------------------------------------------

  get isOver(): boolean {
    return this.#clientOver;
  }

  send(bytes: Buffer): void {
    if (this.#clientOver) return;
    const cut = this.#stream.chance(0.1) ? this.#stream.below(bytes.length) : 0;
    if (cut > 0)
      this.#toServer.send(() => this.server?.receive(Buffer.from(bytes.subarray(0, cut))));
    this.#toServer.send(() => this.server?.receive(Buffer.from(bytes.subarray(cut))));
  }

  /** The network holds back what the client sends next, its close included. */
  delay(us: number): void {
    this.#toServer.delay(us);
  }

  /** Closes from the client's side, without calling its `closed`. */
  close(): void {
    if (this.#clientOver) return;
    this.#clientOver = true;
    this.#toServer.resume();
    this.#toServer.send(() => {
      this.#serverOver = true;
      this.server?.close();
    });
  }

  /** Like `close`, with a FIN instead of a reset. */
  finish(): void {
    if (this.#clientOver) return;
    this.#clientOver = true;
    this.halfClose();
  }

  /** Sends a FIN, and keeps reading. */
  halfClose(): void {
    this.#toServer.send(() => {
      if (!this.#sawFin) this.#answeredBytes = this.server?.buffers?.obl ?? 0;
      this.#sawFin = true;
      this.server?.receivedAll?.();
      this.server?.hungUp?.();
    });
  }

  /** Reads nothing until `read`. */
  stall(): void {
    this.#toClient.hold();
  }

  read(): void {
    this.#toClient.resume();
  }

  // ---- faults -------------------------------------------------------------------------------

  /** The network breaks the connection; both ends notice. */
  reset(): void {
    this.#toServer.resume();
    this.#toServer.send(() => {
      this.#serverOver = true;
      this.server?.close();
    });
    this.#over(this.#stream.below(NOTICE_US));
  }

  /** The member's process died. */
  lost(): void {
    this.#serverOver = true;
    this.#toServer.cut();
    this.#over(this.#stream.below(NOTICE_US));
  }

  #over(afterUs: number): void {
    if (this.#stream.chance(0.5)) this.#toClient.cut();
    else {
      this.#toClient.send(() => this.#closed());
      return;
    }
    this.#world.after(1 + afterUs, undefined, 'closed', () => this.#closed());
  }

  #closed(): void {
    if (this.#clientOver) return;
    this.#clientOver = true;
    this.#client.closed();
  }
}
