import { type Clock, countWork, LIMITS, type Scheduler, WORK } from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import type { BufferSizes, ServerStatistics } from '../local/client-session.ts';
import { OUTCOME_UNKNOWN } from '../wire/errors.ts';
import { isError, type Reply, replyBytes } from '../wire/reply.ts';
import { type Protocol, ReplyWriter } from '../wire/reply-writer.ts';
import type { Wire } from '../wire/wire.ts';
import { type Call, CallQueue, LoggedCall } from './call.ts';
import { type Message, MessageQueue } from './message-queue.ts';

export interface ReplyQueueOwner {
  readonly server: { readonly clock: Pick<Clock, 'monotonicMs'> };
  readonly protocol: Protocol;
  readonly closed: boolean;
  /** The reply to the command that is being applied is still to come. */
  readonly isAuthor: boolean;
  /** Called when a reply is written, or suppressed by CLIENT REPLY. */
  answered(call: Call, reply: Reply): void;
  /** Called when the output has room again. */
  drained(): void;
  /** Called after the flow has written replies, so later requests may start. */
  proceed(): void;
  /** Drops the requests that have not started. Returns how many of them expect a reply. */
  dropUnstarted(): number;
}

/** Anything larger is encoded and sent in the connection's flow. */
const SMALL_BYTES_MAX = 16 * 1024;

/** Subscription replies are sent even under CLIENT REPLY OFF. */
function isMessage(reply: Reply): boolean {
  const kind = typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind;
  return kind === 'push' || kind === 'many';
}

/** Writes a connection's replies in request order, and batches them into few socket writes. */
export class ReplyQueue {
  /** When the client may have closed its side. Infinity before that, and after a reset. */
  hungUpMs = Number.POSITIVE_INFINITY;
  /** The error of a lost command. The requests that never start get it too. */
  loss: Reply | undefined;
  /** Nothing is sent until `release`. */
  isHeld = false;
  /** When the last two writes were sent. */
  #sentMs = Number.NEGATIVE_INFINITY;
  #sentBeforeMs = Number.NEGATIVE_INFINITY;
  readonly #output = new ReplyWriter();
  readonly #calls = new CallQueue();
  readonly #owner: ReplyQueueOwner;
  #wire: Pick<Wire, 'write' | 'end' | 'destroy' | 'unsentBytes'>;
  readonly #scheduler: Scheduler;
  readonly #statistics: ServerStatistics;
  #bytesInFlight = 0;
  readonly #flow: Flow;
  /** Messages that precede all unwritten replies. */
  readonly #due = new MessageQueue();
  /** Messages that wait for the replies which were finished before them. */
  readonly #deferred = new MessageQueue();
  /** The flow has a task that writes. Nothing else writes replies meanwhile. */
  #isScheduled = false;
  #hasMessages = false;
  #isFlushDue = false;
  #flushPosted = false;
  #ending = false;
  #wantsRoom = false;

  constructor(
    owner: ReplyQueueOwner,
    wire: Wire,
    scheduler: Scheduler,
    statistics: ServerStatistics,
    flow: Flow,
  ) {
    this.#owner = owner;
    this.#flow = flow;
    this.#wire = wire;
    this.#scheduler = scheduler;
    this.#statistics = statistics;
  }

  get length(): number {
    return this.#calls.length;
  }

  get unanswered(): Call | undefined {
    return this.#calls.unanswered;
  }

  /** True if a finished reply is unwritten: the client is not reading, or it is withheld. */
  get #isBehind(): boolean {
    return this.#calls.head?.reply !== undefined;
  }

  /** A client that has closed both sides resets the connection at one write, and fails the next. */
  get isRead(): boolean {
    return this.#sentBeforeMs > this.hungUpMs;
  }

  get ending(): boolean {
    return this.#ending;
  }

  /** True while requests in flight and unsent replies are within their limits. */
  get hasRoom(): boolean {
    return (
      this.#calls.length < LIMITS.connectionRequestsInFlightMax &&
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
      oll: this.#calls.countAnswered(),
      omem: this.#wire.unsentBytes(),
    };
  }

  push(call: Call): void {
    this.#statistics.commands++;
    this.#flow.client.requests++;
    this.#bytesInFlight += call.sizeBytes;
    this.#calls.push(call);
  }

  complete(call: Call, reply: Reply): void {
    call.reply = reply;
    this.pump();
  }

  /**
   * Writes finished replies in order, but only while the socket keeps up. An unwritten reply only
   * refers to stored values, while a written one is a copy.
   */
  pump(): void {
    if (this.#isScheduled) return;
    for (let head = this.#writable; head !== undefined; head = this.#writable) {
      if (replyBytes(head.reply!) > SMALL_BYTES_MAX) {
        this.#schedule();
        return;
      }
      this.#write(head);
    }
    if (!this.#isBehind) this.#due.takeFrom(this.#deferred);
    if (!this.#due.isEmpty && !this.#isFull()) this.#schedule();
    if (this.#output.length > 0 || this.#ending) this.#postFlush();
  }

  /** The call whose reply can be written now. */
  get #writable(): Call | undefined {
    const { head } = this.#calls;
    if (head?.reply === undefined || head.isWithheld) return undefined;
    return this.#due.isEmpty && !this.#isFull() ? head : undefined;
  }

  #write(head: Call): void {
    const reply = head.reply as Reply;
    this.#calls.shift();
    this.#bytesInFlight -= head.sizeBytes;
    if (isError(reply)) this.#statistics.errors++;
    this.#owner.answered(head, reply);
    if (!head.silent || isMessage(reply)) this.#output.write(reply, this.#owner.protocol);
    this.#due.takeFrom(this.#deferred, this.#calls.shifted);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#flow.run(this.#step);
  }

  /** Sends the output, or encodes one message or reply. */
  readonly #step = (): boolean => {
    if (this.#isFlushDue) {
      if (!this.#flow.mayRun('redis output', this.#output.length)) return true;
      this.#flush();
      return true;
    }
    if (!this.#isBehind && !this.#owner.isAuthor) this.#due.takeFrom(this.#deferred);
    const head = this.#writable;
    if (head !== undefined) {
      const bytes = replyBytes(head.reply!);
      if (!this.#flow.mayRun('redis reply', bytes)) return true;
      countWork(4 * bytes * WORK.byte);
      this.#write(head);
    } else if (!this.#due.isEmpty && !this.#isFull()) this.#due.writeNext(this.#output);
    else {
      this.#isScheduled = false;
      if (this.#output.length > 0 || this.#ending) this.#postFlush();
      this.#owner.proceed();
      return false;
    }
    this.#postFlush();
    return true;
  };

  get unsentBytes(): number {
    return this.#wire.unsentBytes() + this.#output.length + this.#due.bytes + this.#deferred.bytes;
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

  /**
   * Writes an out-of-band message after the finished replies, and after the reply of the command
   * that has caused it. It precedes all later replies. With `ahead`, it waits for none.
   */
  message(message: Message, ahead: boolean): void {
    const { protocol } = this.#owner;
    const isMatched = message.kind !== 'matching';
    const bytes = isMatched ? replyBytes(message) : message.bytes;
    countWork(WORK.event);
    this.#hasMessages = true;
    const after = ahead ? 0 : this.#calls.answered + Number(this.#owner.isAuthor);
    if (after > this.#calls.shifted) this.#deferred.push(message, protocol, bytes, after);
    else if (isMatched && bytes <= SMALL_BYTES_MAX && this.#due.isEmpty) {
      this.#output.write(message, protocol);
      this.#postFlush();
    } else {
      this.#due.push(message, protocol, bytes);
      if (!this.#isFull()) this.#schedule();
    }
  }

  /** The socket is gone, so replies are dropped from now on. `end` replaces the socket's. */
  discard(end: () => void): void {
    this.#wire = { write: () => {}, destroy: () => {}, unsentBytes: () => 0, end };
    this.hungUpMs = Number.POSITIVE_INFINITY;
  }

  /** Closes once everything is answered and sent. */
  end(): void {
    this.#ending = true;
    this.#postFlush();
  }

  release(): void {
    this.isHeld = false;
    this.#postFlush();
  }

  #failUnstarted(): void {
    const loss = this.loss;
    if (loss === undefined) return;
    this.loss = undefined;
    for (let left = this.#owner.dropUnstarted(); left > 0; left--)
      this.#output.write(loss, this.#owner.protocol);
  }

  /**
   * Writes the buffered replies, as far as the socket accepts them, then closes. Libraries resend
   * whatever has no reply, so each command that may be in the log gets one. So does all that
   * follows it, or that would be applied without it.
   */
  destroy(): void {
    const calls = this.#calls.toArray();
    const last = calls.findLastIndex(
      (call) =>
        call instanceof LoggedCall &&
        call.sequence !== 0 &&
        (!call.wait?.hasQueued || call.reply !== undefined),
    );
    for (const [at, { reply, silent, isWithheld }] of calls.entries()) {
      if (at > last && this.loss === undefined) break;
      const isKnown = reply !== undefined && !isWithheld && !this.#isFull();
      if (!isKnown) this.loss = OUTCOME_UNKNOWN;
      if (!silent) this.#output.write(isKnown ? reply : OUTCOME_UNKNOWN, this.#owner.protocol);
    }
    if (!this.#isFull()) this.#failUnstarted();
    this.#send();
    this.#wire.destroy();
  }

  #postFlush(): void {
    if (this.#flushPosted) return;
    this.#flushPosted = true;
    this.#scheduler.post(this.#flushSoon);
  }

  /** One message can cause a socket write for each of thousands of subscribers. */
  readonly #flushSoon = (): void => {
    this.#flushPosted = false;
    if (this.#owner.closed) return;
    this.#isFlushDue = this.#hasMessages || this.#output.length > SMALL_BYTES_MAX;
    if (this.#isFlushDue) this.#schedule();
    else this.#flush();
  };

  #send(): void {
    if (this.#output.length === 0) return;
    countWork(WORK.send);
    this.#flow.client.bytesOut += this.#output.length;
    this.#sentBeforeMs = this.#sentMs;
    this.#sentMs = this.#owner.server.clock.monotonicMs();
    this.#wire.write(this.#output.take());
  }

  #flush(): void {
    this.#isFlushDue = false;
    this.#hasMessages = false;
    if (this.isHeld) return;
    const isLast = this.#ending && this.#calls.length === 0 && this.#due.isEmpty;
    if (isLast) this.#failUnstarted();
    this.#send();
    if (isLast) {
      this.#wire.end();
      return;
    }
    if (this.#wantsRoom && this.#wire.unsentBytes() < LIMITS.connectionBytesUnsentMax) {
      // A socket that accepts everything at once never emits 'drain'.
      this.#wantsRoom = false;
      this.#owner.drained();
    }
  }
}
