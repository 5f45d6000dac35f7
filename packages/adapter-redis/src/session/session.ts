import { type ByteString, LIMITS, type LockstepError } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { DoorSession, OpenTransaction } from '../local/door-session.ts';
import { showCommand } from '../local/monitor.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { encodeTransaction } from '../procedures/procedures.ts';
import type { CommandSpec } from '../state/command.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import { isProtocolError, type Request, RequestParser } from '../wire/codec.ts';
import { LOGIN_LATER, OVER_BUDGET, replyOf, WRONG_PASSWORD } from '../wire/errors.ts';
import {
  error,
  isQueued,
  NULL_ARRAY,
  type PushReply,
  type Reply,
  type StatusReply,
} from '../wire/reply.ts';
import type { Wire } from '../wire/wire.ts';
import { admit, EXEC_ABORT, isErrorReply, onlyReads, RUNS_IN_MULTI, reject } from './admission.ts';
import { ConnectionState } from './connection-state.ts';
import type { RedisDoorCore } from './door.ts';
import { completedReply, encodeCommand, holdCommand, runAtDoor } from './held-commands.ts';
import { HeldRun } from './held-run.ts';
import { Pace } from './pace.ts';
import { ReadQueue, type ReadQueueOwner, type ReadTimes } from './read-queue.ts';
import { ReplyQueue } from './reply-queue.ts';
import { LoggedSlot, NO_COMMAND, ReadBatch, ReadSlot, Slot, type SlotOwner } from './slot.ts';

/**
 * One connection: requests in, replies out in their order. Reads alone wait for a
 * barrier; behind a write everything rides the log; behind a command that may block, and before
 * a command that changes the connection itself, requests stay where they are, unnumbered.
 */
export class Session extends ConnectionState implements DoorSession, SlotOwner, ReadQueueOwner {
  readonly #parser = new RequestParser();
  readonly #replies: ReplyQueue;
  readonly #core: RedisDoorCore;
  readonly #reads: ReadQueue;
  readonly #wire: Wire;
  readonly #pace: Pace;
  /** Parsed, but its turn has not come. */
  #waiting: Request | undefined;
  #gathered: ReadBatch | undefined;
  #logged = 0;
  #reading = 0;
  #watching = 0;
  /** Nothing behind it starts before it is answered. */
  #blocking: Slot | undefined;
  #processing = false;
  #paused = false;

  constructor(core: RedisDoorCore, wire: Wire, id: number) {
    super(core.door, wire, id);
    this.#core = core;
    this.#wire = wire;
    this.#reads = new ReadQueue(this, core.door.clock, core.scheduler);
    this.#pace = new Pace(core.door.clock, core.scheduler, () => this.#process());
    this.#replies = new ReplyQueue(this, wire, core.scheduler, core.door.statistics);
    this.#parser.limited = !this.authenticated;
  }

  get pending(): number {
    return this.#replies.length;
  }

  get buffers(): DoorSession['buffers'] {
    return { qbuf: this.#parser.buffered, qbufFree: this.#parser.room, ...this.#replies.buffers };
  }

  get blocked(): boolean {
    return this.#blocking !== undefined;
  }

  protected get waiting(): LoggedSlot | undefined {
    return this.#blocking instanceof LoggedSlot ? this.#blocking : undefined;
  }

  /** Takes over the chunk. */
  receive(chunk: Buffer): void {
    if (this.closed || this.#replies.ending) return;
    this.activeMs = this.door.clock.monotonicMs();
    this.#parser.append(chunk);
    this.#process();
  }

  /** The socket's buffer is empty again. */
  drained(): void {
    if (!this.closed) this.#replies.pump();
    this.#process();
  }

  #process(): void {
    if (this.#processing || this.closed) return;
    this.#processing = true;
    try {
      if (this.#parser.buffered > 0) this.#pace.start();
      while (this.#mayStart() && this.#next()) if (this.#parser.buffered > 0) this.#pace.count();
    } finally {
      this.#processing = false;
    }
    this.#sendReads();
    this.#throttle();
    if (this.hasSentAll) this.#stopWaiting();
  }

  /** Its client may be gone altogether: it keeps no place in a queue, nor in a pause. */
  #stopWaiting(): void {
    if (this.#core.waits.has(this.#blocking) || this.door.pause.waiting.has(this)) this.destroy();
  }

  /** False while enough is in flight, or nothing may overtake what is. */
  #mayStart(): boolean {
    if (this.closed || this.#replies.ending || this.#blocking !== undefined) return false;
    return this.#replies.hasRoom && !this.postponed && !this.#pace.isResting;
  }

  /** Starts one request; false when there is none, or its turn has not come. */
  #next(): boolean {
    let request = this.#waiting;
    if (request === undefined) {
      const parsed = this.#parser.next();
      if (parsed === undefined && this.hasSentAll) this.end();
      if (parsed === undefined) return false;
      if (isProtocolError(parsed)) {
        // Requests before the error still get their replies first.
        this.#answer(NO_COMMAND, error(parsed.text), 0);
        this.end();
        return false;
      }
      request = parsed;
    }
    const started = this.#start(request);
    this.#waiting = started ? undefined : request;
    return started;
  }

  /** Stops reading the socket while there is more than we may hold. */
  #throttle(): void {
    const full = !this.#mayStart() && this.#parser.buffered > LIMITS.connectionBytesInFlightMax;
    if (full === this.#paused || this.closed) return;
    this.#paused = full;
    if (full) this.#wire.pause();
    else this.#wire.resume();
  }

  #start(request: Request): boolean {
    const size = request.sizeBytes;
    const spec = admit(this, request, size, this.#core.simple);
    if (spec === 'close') {
      this.destroy();
      return false;
    }
    if (isErrorReply(spec)) {
      this.#answer(NO_COMMAND, reject(this, request, spec), size);
      return true;
    }
    if (this.postpones(spec, request)) return false;
    if (this.door.monitors.size > 0) showCommand(this, spec, request);
    if (spec.name === 'exec') return this.#exec(spec, size);
    if (this.transaction !== undefined && !RUNS_IN_MULTI.has(spec.name)) {
      this.#answer(spec, holdCommand(this, this.transaction, spec, request), size);
      return true;
    }
    if (spec.door !== undefined) return this.#atDoor(spec, request, size);
    return onlyReads(this, spec, request)
      ? this.#read(spec, request, size)
      : this.#write(spec, request, size);
  }

  #atDoor(spec: CommandSpec, request: Request, size: number): boolean {
    if (spec.exclusive === true && this.#replies.length > 0) return false;
    this.lastCommand = spec.name;
    const argv = request.argv();
    const reply = runAtDoor(this, spec, argv);
    if (reply === WRONG_PASSWORD) this.#logInAgain(spec, argv, size);
    else this.#answer(spec, reply, size);
    this.#parser.limited = !this.authenticated;
    return true;
  }

  /** A user made at another member may not be known here yet: tried once more behind a barrier. */
  #logInAgain(spec: CommandSpec, argv: readonly ByteString[], size: number): void {
    const slot = new Slot(this.#base(spec, size));
    this.#replies.push(slot);
    this.#blocking = slot;
    this.door.replica.barrier({
      reached: () => {
        const reply = runAtDoor(this, spec, argv);
        if (reply === WRONG_PASSWORD) this.deniedLogin(argv);
        this.#parser.limited = !this.authenticated;
        this.#settle(slot, reply);
      },
      // Nobody knows whether the password is wrong.
      failed: () => this.#settle(slot, LOGIN_LATER),
    });
  }

  #read(spec: CommandSpec, request: Request, size: number): boolean {
    if (spec.watches) this.#watching++;
    if (this.#logged > 0) {
      this.#submit(spec, request, size, true);
      return true;
    }
    this.lastCommand = spec.name;
    this.#gathered ??= new ReadBatch(this);
    const slot = new ReadSlot(this.#base(spec, size), request.argv(), this.db);
    this.#gathered.slots.push(slot);
    this.#reading++;
    this.#replies.push(slot);
    return true;
  }

  #write(spec: CommandSpec, request: Request, size: number): boolean {
    if (this.#reading > 0) return false;
    const slot = this.#submit(spec, request, size, false);
    if (spec.blocks?.(slot.argv ?? []) === true) this.#blocking = slot;
    return true;
  }

  #submit(spec: CommandSpec, request: Request, size: number, readOnly: boolean): LoggedSlot {
    this.lastCommand = spec.name;
    const base = this.#base(spec, size);
    const again = spec.completed !== undefined || spec.blocks !== undefined || base.tracked;
    const argv = again ? request.argv() : undefined;
    const slot = new LoggedSlot(this, base, this.db, argv);
    const sender = base.tracked ? this.trackedIdentity : this.identity;
    this.#enter(slot, encodeCommand(this, sender, this.#core.encoder, readOnly, spec, request));
    return slot;
  }

  #enter(slot: LoggedSlot, command: Uint8Array): void {
    this.#logged++;
    this.#replies.push(slot);
    slot.command = command;
    slot.sequence = this.door.replica.submit(command, slot);
  }

  #exec(spec: CommandSpec, size: number): boolean {
    // EXEC carries what WATCH saw, and a write waits for the reads before it.
    if (this.#reading > 0 || this.#watching > 0) return false;
    const { transaction, watched, dirty } = this;
    const held = transaction?.held ?? [];
    const hasData = watched.length > 0 || held.some((one) => one.spec.door === undefined);
    // Without data it is the connection's own affair; with WATCH, what stands before it may yet
    // touch a watched key and leave it looking as before.
    const isAlone = !hasData || watched.length > 0 || held.some((one) => one.spec.exclusive);
    if (isAlone && this.#replies.length > 0) return false;
    this.lastCommand = spec.name;
    if (transaction === undefined) {
      this.#answer(spec, error('ERR EXEC without MULTI'), size);
      return true;
    }
    this.transaction = undefined;
    this.door.watches.clear(this);
    if (transaction.failed) this.#answer(spec, error(EXEC_ABORT), size);
    else if (dirty) this.#answer(spec, NULL_ARRAY, size);
    else if (hasData) this.#submitTransaction(spec, transaction, watched);
    else this.#answer(spec, new HeldRun(this, held).finish([]), size);
    return true;
  }

  #submitTransaction(
    spec: CommandSpec,
    { held, posted, sizeBytes: size }: OpenTransaction,
    watched: readonly WatchedKey[],
  ): void {
    const run = new HeldRun(this, held);
    const slot = new LoggedSlot(this, this.#base(spec, size), this.db, undefined, run);
    // What EXEC does to the connection itself must be done before anything behind it starts.
    if (run.hasOwn) this.#blocking = slot;
    const { client, commands, turns } = run;
    const args = { client, watched, posted, commands, turns };
    this.#enter(slot, encodeTransaction(this.#core.encoder, this.principal, args));
  }

  #base(spec: CommandSpec, sizeBytes: number) {
    const exempt = spec.name === 'client|reply';
    const silent = !exempt && this.replyMode !== 'on';
    if (!exempt && this.replyMode === 'skip-next') this.replyMode = 'on';
    const tracked = this.takeCaching(spec);
    return { spec, sizeBytes, silent, tracked, startedMs: this.activeMs };
  }

  /** A request whose reply is known at once. */
  #answer(spec: CommandSpec, reply: Reply, size: number): void {
    const slot = new Slot(this.#base(spec, size));
    this.#replies.push(slot);
    this.#replies.complete(slot, reply);
  }

  // ---- where slots report to --------------------------------------------------------------

  applied(slot: LoggedSlot, outcome: CommandOutcome): void {
    this.#logged--;
    this.letIn();
    if (slot.spec.watches) this.#watching--;
    if (slot.spec.identified === true || slot.held !== undefined) this.adoptLease();
    if (slot.tracked) this.rememberLogged(slot);
    if (outcome.kind === 'void') {
      if (outcome.reason === 'budget') this.#settle(slot, error(OVER_BUDGET));
      else this.destroy();
      return;
    }
    const reply = outcome.result as Reply;
    if (isQueued(reply)) this.#core.waits.add(slot, this);
    else this.#settle(slot, this.closed ? reply : completedReply(this, slot, reply));
    if (this.hasSentAll) this.#stopWaiting();
  }

  leaveQueue(withError: boolean): boolean {
    return this.#core.waits.leave(this.#blocking, withError);
  }

  /** A blocked command got its reply. */
  unblock(slot: LoggedSlot, reply: Reply): void {
    this.#settle(slot, reply);
  }

  #settle(slot: Slot, reply: Reply): void {
    if (this.closed) return;
    if (this.#blocking === slot) this.#blocking = undefined;
    this.#replies.complete(slot, reply);
    this.#process();
  }

  read(batch: ReadBatch, times: ReadTimes): void {
    this.#reads.push(batch, times);
  }

  readsAnswered(): void {
    this.#process();
  }

  answerRead(slot: ReadSlot, times: ReadTimes): void {
    const { spec, argv, db } = slot;
    this.#reading--;
    this.letIn();
    const options = this.#core.readOptions(this, db, times);
    const execution = slot.tracked ? this.trackedExecution(options) : new CommandExecution(options);
    const reply = performRead(execution, spec, argv);
    if (spec.watches) this.#watching--;
    this.#replies.complete(slot, completedReply(this, slot, reply));
  }

  failed(slots: readonly Slot[], failure: LockstepError): void {
    const reply = replyOf(failure);
    for (const slot of slots) {
      if (slot instanceof LoggedSlot) this.#logged--;
      else this.#reading--;
      if (slot.spec.watches) this.#watching--;
      if (this.#blocking === slot && reply !== undefined) this.#blocking = undefined;
      if (reply !== undefined && !this.closed) this.#replies.complete(slot, reply);
    }
    if (reply === undefined) this.destroy();
    this.#process();
  }

  #sendReads(): void {
    const batch = this.#gathered;
    if (batch === undefined) return;
    this.#gathered = undefined;
    this.door.replica.barrier(batch);
  }

  // ---- out of band, and the end -----------------------------------------------------------

  get isAuthor(): boolean {
    const slot = this.#replies.unanswered;
    return slot instanceof LoggedSlot && this.#core.isApplying(slot.sequence);
  }

  deliver(message: PushReply | StatusReply, ahead = false): void {
    if (this.closed) return;
    // Newer servers, and we, send what a command published to its own sender after its reply.
    // No invalidation may pass the reply that it is about.
    this.#replies.message(message, !ahead && (this.#replies.isBehind || this.isAuthor));
  }

  end(): void {
    this.#replies.end();
  }

  destroy(): void {
    if (this.closed) return;
    this.#replies.destroy();
    this.close();
  }

  /** The socket is gone: whatever this connection held in the cluster goes too. */
  close(): void {
    if (this.closed) return;
    this.markClosed();
    this.#core.forget(this, this.#blocking);
  }
}
