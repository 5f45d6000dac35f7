import type { Backlogs, Consumer } from '@lockstep/listener';
import { clientOn, countRefusal } from '@lockstep/listener';
import { countWork, LIMITS, WORK } from '@lockstep/model';
import type { Client, Flow } from '@lockstep/replica';
import type { Statistics } from '../local/statistics.ts';
import type { WatchEvent } from '../local/watches.ts';
import { FrameWriter } from '../wire/jute.ts';
import type { Wire } from '../wire/wire.ts';
import { EventQueue } from './event-queue.ts';
import type { Renewer } from './renewals.ts';
import { WithheldFrames } from './withheld-frames.ts';

export interface OutputServer {
  readonly statistics: Statistics;
  readonly backlogs: Backlogs;
  markDirty(output: Output): void;
  closeSoon(session: OutputOwner): void;
}

export interface OutputOwner {
  readonly server: OutputServer;
  readonly client: Client;
  readonly wire: Wire;
  readonly isOpen: boolean;
  readonly isHeld: boolean;
  readonly hasNodes: boolean;
  readonly heardAtMs: number;
  readonly renewer: Renewer | undefined;
  close(): void;
}

/** A long run of events is sent in writes of this size. */
const WRITE_BYTES = 128 * 1024;
/** The scheduler's charge for a command covers sending a reply of this size. */
const PAID_BYTES_MAX = 1024;
const PING_REPLY_BYTES = 20;
const NEVER = Number.NEGATIVE_INFINITY;

/** What a connection has to send. It has its own flow, so it never waits for room in the log. */
export class Output implements Consumer {
  /** Encoded replies and events that are not written to the socket yet. */
  readonly frames = new FrameWriter();
  readonly events = new EventQueue(this.frames);
  /** A reply is being written in slices. Later events must follow it. */
  isInReply = false;
  /** The client was too slow, and the connection is about to close. */
  isCutOff = false;
  readonly #session: OutputOwner;
  readonly #flow: Flow;
  readonly #flushed: () => void;
  #isDue = false;
  /** What is due answers only commands. */
  #isPaid = true;
  /** The arrival of the newest request that `frames` answers, and how many of them are pings. */
  #askedMs: number | undefined;
  #pings = 0;
  #withheld: WithheldFrames | undefined;

  constructor(session: OutputOwner, flushed: () => void) {
    this.#session = session;
    this.#flow = session.client.newFlow();
    this.#flushed = flushed;
  }

  /** The client must read before it gets more replies. */
  get isBehind(): boolean {
    return this.#encodedBytes >= LIMITS.connectionBytesUnsentMax;
  }

  /** Replies wait for the scheduler. */
  get isHeld(): boolean {
    return this.#flow.isHeld && this.frames.length > 0;
  }

  get #encodedBytes(): number {
    return this.frames.length + (this.#withheld?.bytes ?? 0) + this.#session.wire.unsentBytes();
  }

  backlogBytes(): number {
    return this.#encodedBytes + this.events.bytes;
  }

  /** May be called while watches fire, so the connection closes after the current callback. */
  cutOff(): void {
    if (!this.isCutOff) {
      countRefusal('unread-replies', clientOn('zookeeper', this.#session.wire.address));
    }
    this.isCutOff = true;
    this.frames.take();
    this.#withheld = undefined;
    this.events.clear();
    this.#session.server.closeSoon(this.#session);
  }

  /** Call it for each reply that is written into `frames`. */
  noteReply(arrivedMs: number, isPing = false): void {
    this.#askedMs = arrivedMs;
    if (isPing) this.#pings++;
  }

  /** Some reply must wait for a renewal. */
  get awaitsRenewal(): boolean {
    const { renewer } = this.#session;
    if (renewer === undefined) return false;
    return !this.#mayLeave(renewer) || this.#withheld?.areCovered(renewer) === false;
  }

  /** Sends what a new renewal covers. */
  renewed(): void {
    if (this.#withheld !== undefined) this.sendSoon(true);
  }

  addEvent(event: WatchEvent): void {
    const { statistics, backlogs } = this.#session.server;
    countWork(WORK.event);
    statistics.watchBytes += this.events.push(event);
    this.sendSoon();
    if (this.events.bytes > WRITE_BYTES) backlogs.grew(this);
  }

  /** Sends after the current callback, so that many frames share one write. */
  sendSoon(answersCommand = false): void {
    this.#isPaid &&= answersCommand;
    if (this.#isDue) return;
    this.#isDue = true;
    this.#session.server.markDirty(this);
  }

  /** For the server. */
  send(): void {
    const isShort = this.frames.length <= PAID_BYTES_MAX && this.events.bytes === 0;
    const isPaid = this.#isPaid && isShort && this.#session.isOpen;
    this.#isPaid = true;
    if (isPaid) this.#step();
    else this.#sendInTurn(isShort);
  }

  #sendInTurn(isShort: boolean): void {
    // The reply to a ping confirms a renewal, so it does not queue with a crowd's watch events.
    if (isShort && this.#pings > 0) {
      const estimate = { dataMs: 0, isByHolder: this.#session.hasNodes };
      this.#flow.run(() => !this.#flow.mayRun('zookeeper ping', 0, estimate) || this.#step());
    } else this.#flow.read('zookeeper output', this.frames.length + this.events.bytes, this.#step);
    if (this.#session.isHeld) this.#session.renewer?.follow();
  }

  readonly #step = (): boolean => {
    this.#isDue = !this.isInReply && this.events.writeSome();
    const hasMore = this.#isDue;
    if (hasMore && this.frames.length < WRITE_BYTES) return true;
    this.flush(this.#session.renewer);
    const { server, wire } = this.#session;
    if (wire.unsentBytes() === 0) server.backlogs.progressed(this);
    else server.backlogs.grew(this);
    return hasMore;
  };

  /** Writes to the socket what the renewer covers. Without one, it writes everything. */
  flush(renewer: Renewer | undefined): void {
    if (this.isCutOff) return;
    const { frames } = this;
    const bytes = frames.length;
    if (this.#withheld === undefined && (renewer === undefined || this.#mayLeave(renewer))) {
      if (bytes > 0) this.#write(frames.take(), bytes);
    } else {
      this.#withheld ??= new WithheldFrames();
      if (bytes > 0) {
        const isUrgent = bytes !== this.#pings * PING_REPLY_BYTES;
        this.#withheld.push({ askedMs: this.#owedMs(), bytes, isUrgent, chunks: frames.take() });
      }
      this.#release(this.#withheld, renewer);
    }
    this.#askedMs = undefined;
    this.#pings = 0;
  }

  #release(withheld: WithheldFrames, renewer: Renewer | undefined): void {
    const { bytes } = withheld;
    const chunks = withheld.takeCovered(renewer);
    if (withheld.bytes === 0) this.#withheld = undefined;
    else renewer?.demand(withheld.isUrgent);
    if (chunks.length > 0) this.#write(chunks, bytes - withheld.bytes);
  }

  /** Events promise nothing about the session, so they wait only behind a reply. */
  #mayLeave(renewer: Renewer): boolean {
    const askedMs = this.#askedMs;
    return askedMs === undefined || renewer.covers(askedMs) || renewer.covers(this.#owedMs());
  }

  /**
   * The moment from which `frames` promises the session's timeout. A session without ephemeral
   * nodes holds no lock, so only its pings wait. Its occasional reads stay as fast as on ZooKeeper.
   */
  #owedMs(): number {
    const session = this.#session;
    if (this.#pings === 0 && !session.hasNodes) return NEVER;
    // A request that waited to be parsed was sent before the last bytes arrived.
    return Math.min(this.#askedMs ?? NEVER, session.heardAtMs);
  }

  #write(chunks: readonly Uint8Array[], bytes: number): void {
    countWork(WORK.send);
    this.#session.client.bytesOut += bytes;
    this.#session.wire.write(chunks);
    this.#flushed();
  }
}
