import type { Backlogs, Consumer } from '@lockstep/listener';
import { clientOn, countRefusal } from '@lockstep/listener/internal';
import { LIMITS } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model/internal';
import type { Client, Flow } from '@lockstep/replica';
import type { Statistics } from '../local/statistics.ts';
import type { WatchEvent } from '../local/watches.ts';
import { FrameWriter } from '../wire/jute.ts';
import type { Wire } from '../wire/wire.ts';
import { EventQueue } from './event-queue.ts';
import type { Renewals, RenewedSession } from './renewals.ts';

export interface OutputServer {
  readonly statistics: Statistics;
  readonly backlogs: Backlogs;
  readonly renewals: Renewals;
  markDirty(output: Output): void;
  closeSoon(session: OutputOwner): void;
}

export interface OutputOwner extends RenewedSession {
  readonly server: OutputServer;
  readonly client: Client;
  readonly wire: Wire;
}

/** A long run of events is sent in writes of this size. */
const WRITE_BYTES = 128 * 1024;
/** The scheduler's charge for a command covers sending a reply of this size. */
const PAID_BYTES_MAX = 1024;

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
    return this.frames.length + this.#session.wire.unsentBytes();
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
    this.events.clear();
    this.#session.server.closeSoon(this.#session);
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
    if (isPaid) {
      this.#step();
      return;
    }
    this.#flow.read('zookeeper output', this.frames.length + this.events.bytes, this.#step);
    if (this.#session.isHeld) this.#session.server.renewals.follow(this.#session);
  }

  readonly #step = (): boolean => {
    this.#isDue = !this.isInReply && this.events.writeSome();
    const hasMore = this.#isDue;
    if (hasMore && this.frames.length < WRITE_BYTES) return true;
    this.flush();
    const { server, wire } = this.#session;
    if (wire.unsentBytes() === 0) server.backlogs.progressed(this);
    else server.backlogs.grew(this);
    return hasMore;
  };

  flush(): void {
    if (this.isCutOff || this.frames.length === 0) return;
    countWork(WORK.send);
    this.#session.client.bytesOut += this.frames.length;
    this.#session.wire.write(this.frames.take());
    this.#flushed();
  }
}
