import { countRefusal } from '@lockstep/listener';
import { LIMITS } from '@lockstep/model';
import type { Estimate } from '@lockstep/replica';
import type { ClientSession } from '../local/client-session.ts';
import { requestLimits } from '../state/request-limits.ts';
import { isProtocolError, type Request, type RequestParser } from '../wire/codec.ts';
import { error } from '../wire/reply.ts';
import type { Wire } from '../wire/wire.ts';
import { clientAt } from './connection.ts';
import type { Dispatcher } from './dispatcher.ts';
import type { Multi } from './multi.ts';
import type { OpenCalls } from './open-calls.ts';
import type { ReplyQueue } from './reply-queue.ts';
import type { RequestHolder, RequestMemory } from './request-memory.ts';

/** Many clients write a whole pipeline before they read, so pausing early would deadlock. */
const READ_AHEAD_BYTES_MAX = 64 * 1024 * 1024;

/** The client has sent everything once it is silent for this long. */
const SILENCE_MS = 20;
/** A busy client may never fall silent. */
const SILENCE_WAIT_MS_MAX = 2000;

type InputOwner = Pick<ClientSession, 'closed' | 'flow' | 'end' | 'destroy' | 'server'> & {
  readonly multi: Multi;
};

/** Buffers and parses what a connection sends, and starts one request per step of its flow. */
export class Input implements RequestHolder {
  /** The client has half-closed the connection. */
  hasSentAll = false;
  readonly #parser: RequestParser;
  /** Received, and not yet copied into the parser. */
  #chunk: Buffer | undefined;
  /** A parsed request that cannot start yet. */
  #waiting: Request | undefined;
  /** The flow has the task that starts requests. */
  #isScheduled = false;
  /** The waiting request was held by the scheduler. */
  #lacksRoom = false;
  #paused = false;
  readonly #session: InputOwner;
  readonly #wire: Wire;
  readonly #replies: ReplyQueue;
  readonly #dispatcher: Dispatcher;
  readonly #calls: OpenCalls;
  readonly #memory: RequestMemory;
  /** The memory of the request that started last, until it is answered. */
  #startedBytes = 0;
  /** The requests that will not start, because the connection ends. */
  #dropped = 0;
  #isMalformed = false;

  constructor(
    session: InputOwner,
    wire: Wire,
    parser: RequestParser,
    replies: ReplyQueue,
    dispatcher: Dispatcher,
    calls: OpenCalls,
    memory: RequestMemory,
  ) {
    this.#session = session;
    this.#wire = wire;
    this.#parser = parser;
    this.#replies = replies;
    this.#dispatcher = dispatcher;
    this.#calls = calls;
    this.#memory = memory;
  }

  receive(chunk: Buffer): void {
    if (this.#replies.ending) {
      this.#takeChunk();
      this.#chunk = chunk;
      this.dropUnstarted();
      this.#throttle();
      return;
    }
    this.#session.flow.client.input.received(chunk.length, !this.#hasInput);
    this.#chunk = chunk;
    this.#parser.bytesMax = requestLimits(this.#session.server.replica.state).bytes;
    this.#session.flow.received(chunk.length);
    this.proceed();
    this.#takeChunk();
    this.#throttle();
  }

  /** For a connection that ends. Returns how many requests it has dropped so far. */
  dropUnstarted(): number {
    if (this.#waiting !== undefined && !this.#calls.hasAnsweredWaiting) this.#dropped++;
    this.#waiting = undefined;
    if (this.#isMalformed) this.#chunk = undefined;
    this.#takeChunk();
    while (!this.#isMalformed && this.#nextRequest() !== undefined) this.#dropped++;
    this.#parser.release();
    return this.#dropped;
  }

  /** Drops requests until the client has sent all of them. */
  dropUntilSilent(done: () => void): void {
    const { server, flow } = this.#session;
    const untilMs = server.clock.monotonicMs() + SILENCE_WAIT_MS_MAX;
    const poll = (bytesBefore: number): void => {
      if (this.#session.closed) return;
      this.dropUnstarted();
      const isSilent = flow.client.bytesIn === bytesBefore && this.#parser.buffered === 0;
      const bytes = this.#paused ? -1 : flow.client.bytesIn;
      this.#throttle();
      if (isSilent || this.hasSentAll || server.clock.monotonicMs() >= untilMs) done();
      else server.clock.setTimer(SILENCE_MS, () => poll(bytes));
    };
    server.clock.setTimer(0, () => poll(-1));
  }

  /** Starts the requests that can start, as soon as the scheduler allows it. */
  proceed(): void {
    if (this.#startedBytes > 0 && this.#replies.length === 0) {
      // Its next request queues behind those of other connections.
      this.#startedBytes = 0;
      this.#memory.hold(this, 0);
    }
    if (this.#isScheduled || this.#session.closed) return;
    if (!this.#hasInput || !this.#dispatcher.mayStart()) {
      this.#rest();
      return;
    }
    this.#isScheduled = true;
    this.#session.flow.run(this.#step);
  }

  get hasUnstarted(): boolean {
    if (this.#dropped > 0) return true;
    return this.#chunk !== undefined || this.#waiting !== undefined || this.#parser.buffered > 0;
  }

  get #hasInput(): boolean {
    return this.hasUnstarted || this.hasSentAll;
  }

  #takeChunk(): void {
    if (this.#chunk !== undefined) this.#parser.append(this.#chunk);
    this.#chunk = undefined;
  }

  readonly #step = (): boolean => {
    if (this.#waiting === undefined && !this.#session.flow.mayParse()) return true;
    this.#takeChunk();
    this.#lacksRoom = false;
    if ((this.#dispatcher.mayStart() && this.#next() && this.#hasInput) || this.#lacksRoom)
      return true;
    this.#isScheduled = false;
    this.#rest();
    return false;
  };

  /** Asks for room in the log. After false, the request is tried again when there is room. */
  maySubmit(kind: string, bytes: number, estimate?: Estimate): boolean {
    this.#lacksRoom = !this.#session.flow.maySubmit(kind, bytes, this.#parser.buffered, estimate);
    return !this.#lacksRoom;
  }

  /** Like `maySubmit`, for a command that this member answers by itself. */
  mayRun(kind: string, bytes: number): boolean {
    this.#lacksRoom = !this.#session.flow.mayRun(kind, bytes);
    return !this.#lacksRoom;
  }

  #rest(): void {
    this.#dispatcher.sendReads();
    this.#throttle();
    if (this.hasSentAll) this.#calls.stopWaiting();
  }

  /** Starts one request. Returns false if there is none, or if it has to wait. */
  #next(): boolean {
    const request = this.#waiting ?? this.#nextRequest();
    if (request === undefined) {
      if (this.hasSentAll) this.#session.end();
      return false;
    }
    const bytes = request.sizeBytes + this.#session.multi.queuedBytes;
    const started = this.#dispatcher.start(request);
    this.#waiting = started ? undefined : request;
    if (!started) return false;
    // A blocked command may stay for ever, and must not keep other connections from being read.
    const isBrief = this.#session.multi.open === undefined && this.#calls.wait === undefined;
    this.#startedBytes = isBrief && this.#replies.length > 0 ? bytes : 0;
    this.#parser.release();
    return true;
  }

  #nextRequest(): Request | undefined {
    const parsed = this.#parser.next();
    if (parsed === undefined || !isProtocolError(parsed)) return parsed;
    this.#isMalformed = true;
    // Requests before the error still get their replies first.
    if (!this.#replies.ending) this.#calls.endWith(error(parsed.text), 0);
    return undefined;
  }

  get isBeingServed(): boolean {
    const isUnanswered = this.#replies.unanswered !== undefined;
    return isUnanswered || this.#waiting !== undefined || this.#session.flow.isThrottled;
  }

  readAgain(): void {
    this.#pauseOrResume();
  }

  giveUp(): void {
    countRefusal('buffer-memory', clientAt(this.#wire.address));
    this.#session.destroy();
  }

  #throttle(): void {
    if (this.#session.closed) return;
    const unstarted = this.#waiting?.sizeBytes ?? this.#parser.incompleteBytes;
    this.#memory.hold(this, unstarted + this.#session.multi.queuedBytes + this.#startedBytes);
    this.#pauseOrResume();
  }

  /** Pauses the socket while this connection, or the whole member, has buffered too much input. */
  #pauseOrResume(): void {
    const hasEnough = this.#session.flow.hasEnough(this.#parser.buffered) || this.#isFull();
    const full = (hasEnough && !this.#replies.ending) || !this.#memory.mayRead(this);
    if (full === this.#paused || this.#session.closed) return;
    this.#paused = full;
    this.#session.flow.client.input.setPaused(full);
    if (full) this.#wire.pause();
    else this.#wire.resume();
  }

  #isFull(): boolean {
    const { buffered, limited } = this.#parser;
    if (buffered <= LIMITS.connectionBytesInFlightMax) return false;
    const readsAhead = !limited && this.#replies.isFull && buffered <= READ_AHEAD_BYTES_MAX;
    return !readsAhead && !this.#dispatcher.mayStart();
  }
}
