import type { Socket } from 'node:net';
import { clientOn, countRefusal } from '@lockstep/listener';
import { BufferView, NONE, withItem } from '@lockstep/model';
import { HTTP2_LIMITS } from './limits.ts';
import { WINDOW_BYTES_FIRST } from './protocol.ts';
import { type Sender, Senders } from './senders.ts';

/** The most that a stream sends before the next one: headers, one data frame and trailers. */
const SHARE_BYTES_MAX = 2 * HTTP2_LIMITS.frameBytesMax;
const { controlBytesMax, writeBytesMax, probeDelayMsMax, probeBytesMax } = HTTP2_LIMITS;
/** Frames are assembled here, and each write takes a copy of the used part. */
const BUFFER = Buffer.allocUnsafeSlow(controlBytesMax + writeBytesMax + SHARE_BYTES_MAX);
const MEMORY = BUFFER.buffer;
const SMALL_WRITE_BYTES_MAX = 1024;

/** One log entry answers many connections, so their writes share a tick. */
let flushes: readonly (() => void)[] = NONE;

function flushSoon(flush: () => void): void {
  if (flushes.length === 0) process.nextTick(flushAll);
  flushes = withItem(flushes, flush);
}

function flushAll(): void {
  const due = flushes;
  flushes = NONE;
  for (let at = 0; at < due.length; at++) due[at]!();
}

/**
 * The sending half of a connection. It batches frames into one write, and has at most a small write
 * and one other in flight. Data that the client does not read stays queued in the streams.
 */
export class Output {
  /** Bytes queued in the streams of this connection. */
  unsentBytes = 0;
  readonly #socket: Socket;
  #initialWindow = WINDOW_BYTES_FIRST;
  /** The connection's send window. */
  #window = WINDOW_BYTES_FIRST;
  /** Served round-robin. */
  readonly #senders = new Senders();
  /** Waiting for their own stream's window. A WINDOW_UPDATE wakes one, and SETTINGS wake all. */
  readonly #starved = new Set<Sender>();
  /** Waiting for the connection's window. */
  readonly #blocked = new Set<Sender>();
  #control: Buffer[] = [];
  #controlBytes = 0;
  #sending: (() => void)[] = [];
  #probe: { readonly answer: Buffer; readonly timer: NodeJS.Timeout } | undefined;
  #bytesSinceProbe = 0;
  /** The initial window has changed since `#starved` was last checked. */
  #isFed = false;
  #isFinishing = false;
  #isScheduled = false;
  #isWriting = false;
  #wasFull = false;
  readonly #flush = (): void => this.#write();
  readonly #written = (error?: Error | null): void => this.#continue(error);

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  wake(sender: Sender): void {
    this.#senders.add(sender);
    this.#schedule();
  }

  forget(sender: Sender): void {
    this.#senders.delete(sender);
    this.#starved.delete(sender);
    this.#blocked.delete(sender);
  }

  /** Sends a frame that needs no window. A client that leaves too many unread is disconnected. */
  control(frame: Buffer): void {
    this.#controlBytes += frame.length;
    if (this.#controlBytes > controlBytesMax) {
      if (!this.#socket.destroyed) {
        countRefusal('unread-replies', clientOn('etcd', this.#socket.remoteAddress));
      }
      this.#socket.destroy();
      return;
    }
    this.#control.push(frame);
    this.#schedule();
  }

  /**
   * Answers a bandwidth probe, late while little is sent. grpc-go sends a new probe after the first
   * data that follows each answer, so prompt answers would double the writes for small calls.
   */
  answerProbe(answer: Buffer): void {
    this.#releaseProbe();
    if (this.#bytesSinceProbe >= probeBytesMax) {
      this.#bytesSinceProbe = 0;
      this.control(answer);
      return;
    }
    const timer = setTimeout(() => this.#releaseProbe(), probeDelayMsMax).unref();
    this.#probe = { answer, timer };
  }

  #releaseProbe(): void {
    const probe = this.#probe;
    if (probe === undefined || this.#isFinishing) return;
    this.#probe = undefined;
    this.#bytesSinceProbe = 0;
    clearTimeout(probe.timer);
    this.control(probe.answer);
  }

  /** Closes the socket after the pending output. */
  finish(): void {
    this.#isFinishing = true;
    this.#schedule();
  }

  /** Call during `fill`. `sent` runs when the frames have left this process. */
  sending(sent: () => void): void {
    this.#sending.push(sent);
  }

  get initialWindow(): number {
    return this.#initialWindow;
  }

  set initialWindow(bytes: number) {
    this.#initialWindow = bytes;
    this.#isFed = true;
    this.#schedule();
  }

  /** Grows the connection's send window, and returns its new size. */
  widen(bytes: number): number {
    this.#window += bytes;
    if (this.#blocked.size > 0) this.#schedule();
    return this.#window;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isWriting) return;
    this.#isScheduled = true;
    // A client that reads quickly must not keep the event loop to itself.
    if (this.#wasFull) setImmediate(this.#flush);
    else flushSoon(this.#flush);
  }

  #write(): void {
    this.#isScheduled = false;
    if (this.#isWriting || this.#socket.destroyed) return;
    const size = this.#fill(this.#controlBytes > 0 ? this.#fillControl() : 0);
    this.#wasFull = size > writeBytesMax;
    if (size > 0) this.#send(size);
    if (this.#isFinishing) this.#socket.end();
  }

  #send(size: number): void {
    const bytes = Buffer.allocUnsafe(size);
    bytes.set(new BufferView(MEMORY, 0, size));
    // A callback costs a tick. A small write leaves nothing to continue with, and if it stalls,
    // the next write waits for both.
    this.#isWriting =
      size > SMALL_WRITE_BYTES_MAX || this.#sending.length > 0 || this.#socket.writableLength > 0;
    this.#socket.write(bytes, this.#isWriting ? this.#written : undefined);
    this.#bytesSinceProbe += size;
    if (this.#bytesSinceProbe >= probeBytesMax) this.#releaseProbe();
  }

  #fillControl(): number {
    let at = 0;
    for (const frame of this.#control) {
      BUFFER.set(frame, at);
      at += frame.length;
    }
    this.#control = [];
    this.#controlBytes = 0;
    return at;
  }

  #fill(from: number): number {
    if (this.#isFed) {
      this.#isFed = false;
      for (const sender of this.#starved) this.#senders.add(sender);
      this.#starved.clear();
    }
    const full = from + writeBytesMax;
    let at = this.#blocked.size > 0 ? this.#fillBlocked(from, full) : from;
    // A stream with more to send goes to the back of the queue.
    while (this.#senders.first !== undefined && at <= full) {
      at = this.#sendShare(this.#senders, this.#senders.first, at);
    }
    return at;
  }

  #fillBlocked(from: number, full: number): number {
    let at = from;
    // Stop when the window is used up: thousands may wait, and it may grow byte by byte.
    for (const sender of this.#blocked) {
      if (this.#window <= 0 || at > full) break;
      at = this.#sendShare(this.#blocked, sender, at);
    }
    return at;
  }

  /** Lets one stream send, and queues it again if it has more. Returns the end offset. */
  #sendShare(queue: Senders | Set<Sender>, sender: Sender, from: number): number {
    queue.delete(sender);
    const before = sender.window;
    const at = sender.fill(BUFFER, from, this.#initialWindow, this.#window);
    this.#window -= before - sender.window;
    if (!sender.isWaiting) return at;
    if (sender.window + this.#initialWindow <= 0) this.#starved.add(sender);
    else (this.#window > 0 ? this.#senders : this.#blocked).add(sender);
    return at;
  }

  #continue(error?: Error | null): void {
    this.#isWriting = false;
    if (error) return;
    const isOpen = this.#window > 0 && this.#blocked.size > 0;
    const hasMore = this.#controlBytes > 0 || this.#senders.first !== undefined || isOpen;
    if (hasMore || this.#isFed || this.#isFinishing) this.#schedule();
    if (this.#sending.length === 0) return;
    const sent = this.#sending;
    this.#sending = [];
    for (const run of sent) run();
  }
}
