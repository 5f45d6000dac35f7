import { LIMITS, type Scheduler } from '@lockstep/model';
import type { BufferSizes, ServerStatistics } from '../local/client-session.ts';
import { isError, type PushReply, type Reply, type StatusReply } from '../wire/reply.ts';
import { type Protocol, ReplyWriter } from '../wire/reply-writer.ts';
import type { Wire } from '../wire/wire.ts';
import { type Slot, SlotQueue } from './slot.ts';

export interface ReplyQueueOwner {
  readonly protocol: Protocol;
  readonly closed: boolean;
  /** Called when a reply is written, or suppressed by CLIENT REPLY. */
  answered(slot: Slot, reply: Reply): void;
  /** Called when the output has room again. */
  drained(): void;
}

/** Subscription replies are sent even under CLIENT REPLY OFF. */
function isMessage(reply: Reply): boolean {
  const kind = typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind;
  return kind === 'push' || kind === 'many';
}

/** Writes a connection's replies in request order, and batches them into few socket writes. */
export class ReplyQueue {
  readonly #output = new ReplyWriter();
  readonly #slots = new SlotQueue();
  readonly #owner: ReplyQueueOwner;
  readonly #wire: Wire;
  readonly #scheduler: Scheduler;
  readonly #statistics: ServerStatistics;
  #bytesInFlight = 0;
  #deferred: ReplyWriter | undefined;
  #flushPosted = false;
  #ending = false;
  #wantsRoom = false;

  constructor(
    owner: ReplyQueueOwner,
    wire: Wire,
    scheduler: Scheduler,
    statistics: ServerStatistics,
  ) {
    this.#owner = owner;
    this.#wire = wire;
    this.#scheduler = scheduler;
    this.#statistics = statistics;
  }

  get length(): number {
    return this.#slots.length;
  }

  get unanswered(): Slot | undefined {
    return this.#slots.unanswered;
  }

  /** True if a finished reply is unwritten: the client is not reading, or it is withheld. */
  get isBehind(): boolean {
    return this.#slots.head?.reply !== undefined;
  }

  get ending(): boolean {
    return this.#ending;
  }

  /** True while requests in flight and unsent replies are within their limits. */
  get hasRoom(): boolean {
    return (
      this.#slots.length < LIMITS.connectionRequestsInFlightMax &&
      this.#bytesInFlight < LIMITS.connectionBytesInFlightMax &&
      !this.#isFull()
    );
  }

  get buffers(): Omit<BufferSizes, 'qbuf' | 'qbufFree'> {
    const { chunk, length } = this.#output;
    return {
      argvMem: this.#bytesInFlight,
      rbs: chunk.size,
      rbp: chunk.filled,
      obl: length,
      oll: this.#slots.countAnswered(),
      omem: this.#wire.unsentBytes(),
    };
  }

  push(slot: Slot): void {
    this.#statistics.commands++;
    this.#bytesInFlight += slot.sizeBytes;
    this.#slots.push(slot);
  }

  complete(slot: Slot, reply: Reply): void {
    slot.reply = reply;
    this.pump();
  }

  /**
   * Writes finished replies in order, but only while the socket keeps up. An unwritten reply only
   * refers to stored values, while a written one is a copy.
   */
  pump(): void {
    for (let head = this.#slots.head; head?.reply !== undefined; head = this.#slots.head) {
      if (head.isWithheld || this.#isFull()) break;
      this.#slots.shift();
      this.#bytesInFlight -= head.sizeBytes;
      if (isError(head.reply)) this.#statistics.errors++;
      this.#owner.answered(head, head.reply);
      if (!head.silent || isMessage(head.reply)) {
        this.#output.write(head.reply, this.#owner.protocol);
      }
    }
    if (this.#deferred !== undefined && !this.isBehind) {
      this.#output.append(this.#deferred.take());
      this.#deferred = undefined;
    }
    if (this.#output.length > 0 || this.#ending) this.#postFlush();
  }

  get unsentBytes(): number {
    return this.#wire.unsentBytes() + this.#output.length + (this.#deferred?.length ?? 0);
  }

  /** The client has to read before more replies are written. */
  get isFull(): boolean {
    return this.#isFull();
  }

  #isFull(): boolean {
    const unsent = this.#wire.unsentBytes() + this.#output.length;
    const full = unsent >= LIMITS.connectionBytesUnsentMax;
    if (full) this.#wantsRoom = true;
    return full;
  }

  /** Writes an out-of-band message. `afterReply` defers it until finished replies are written. */
  message(message: PushReply | StatusReply, afterReply: boolean): void {
    if (afterReply) this.#deferred ??= new ReplyWriter();
    (afterReply ? this.#deferred! : this.#output).write(message, this.#owner.protocol);
    this.#postFlush();
  }

  /** Closes once everything is answered and sent. */
  end(): void {
    this.#ending = true;
    this.#postFlush();
  }

  /** Writes the buffered replies, as far as the socket accepts them, then closes. */
  destroy(): void {
    if (this.#output.length > 0) this.#wire.write(this.#output.take());
    this.#wire.destroy();
  }

  #postFlush(): void {
    if (this.#flushPosted) return;
    this.#flushPosted = true;
    this.#scheduler.post(() => {
      this.#flushPosted = false;
      if (!this.#owner.closed) this.#flush();
    });
  }

  #flush(): void {
    if (this.#output.length > 0) this.#wire.write(this.#output.take());
    if (this.#ending && this.#slots.length === 0) {
      this.#wire.end();
      return;
    }
    const unsent = this.#wire.unsentBytes();
    if (this.#wantsRoom && unsent < LIMITS.connectionBytesUnsentMax) {
      // A socket that accepts everything at once never emits 'drain'.
      this.#wantsRoom = false;
      this.#owner.drained();
    }
  }
}
