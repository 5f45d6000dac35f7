import type { Consumer } from '@lockstep/listener';
import type { LockstepError } from '@lockstep/model';
import { type ByteString, LIMITS, type Principal } from '@lockstep/model';
import { type Flow, readIndex } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { type Tenant, tenantOf } from '@lockstep/tenants';
import { describeClient } from '../commands/client.ts';
import type {
  ClientSession,
  OpenTransaction,
  ServerContext,
  SessionCommand,
} from '../local/client-session.ts';
import type { DeniedContext } from '../local/denied-log.ts';
import { type LockInterest, NO_INTEREST } from '../local/locks/news.ts';
import { showCommand } from '../local/monitor.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import type { TrackingMode } from '../local/tracking.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { encodeTransaction } from '../procedures/procedures.ts';
import { monitorsOfProcess } from '../scripting/monitored.ts';
import type { ClientIdentity, Refusal } from '../state/command.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import { isProtocolError, type Request, RequestParser } from '../wire/codec.ts';
import {
  bridgedBecause,
  LOGIN_LATER,
  OVER_BUDGET,
  outOfMemory,
  replyOf,
  TENANT_DENIED,
  WRONG_PASSWORD,
} from '../wire/errors.ts';
import { error, isError, isQueued, NULL_ARRAY, type Reply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { PortMode, Wire } from '../wire/wire.ts';
import { mayRunScript, withAdminRight } from './administration.ts';
import { admit, EXEC_ABORT, isErrorReply, onlyReads, RUNS_IN_MULTI, reject } from './admission.ts';
import { Authentication, recordDeniedLogin } from './authentication.ts';
import { kindOf, kindOfTransaction } from './command-kind.ts';
import { connectionOf } from './connection.ts';
import { completedReply, encodeCommand, runLocal } from './held-commands.ts';
import { HeldRun } from './held-run.ts';
import { noteRefusedAttempt } from './lookups.ts';
import type { Message } from './message-queue.ts';
import { Multi } from './multi.ts';
import { Preconditions } from './preconditions.ts';
import type { ReadTimes } from './read-queue.ts';
import { ReadQueue, type ReadQueueOwner } from './read-queue.ts';
import { ReadTracking } from './read-tracking.ts';
import { ReplyQueue } from './reply-queue.ts';
import type { RedisServer } from './server.ts';
import { SessionLease } from './session-lease.ts';
import { LoggedSlot, NO_COMMAND, ReadBatch, ReadSlot, Slot, type SlotOwner } from './slot.ts';
import { recordAnswer } from './slow-commands.ts';
import { Subscriptions } from './subscriptions.ts';
import { listKeysInSlices, needsSlicedKeys } from './tenant-keys.ts';

/** Members below this feature level cannot decode a client identity with a library name. */
const LIBRARY_LEVEL = 2;
/** The library name goes into the log with every LOCK command. */
const LIBRARY_BYTES_MAX = 64;
/** Many clients write a whole pipeline before they read, so pausing early would deadlock. */
const READ_AHEAD_BYTES_MAX = 64 * 1024 * 1024;
/** Read ahead while the scheduler holds the connection back. */
const HELD_BYTES_MAX = 64 * 1024;

/**
 * One connection. Replies go out in request order. A read waits for a read index, or goes through
 * the log if it follows a pending write. Later requests wait for a command that may block, and an
 * `exclusive` connection command waits for all earlier replies.
 */
export class Session implements ClientSession, SlotOwner, ReadQueueOwner, Consumer {
  readonly id: number;
  readonly address: ByteString;
  readonly localAddress: ByteString;
  readonly mode: PortMode;
  readonly home: number | undefined;
  readonly server: ServerContext;
  identity: ClientIdentity;
  readonly connectedMs: number;
  protocol: Protocol = 2;
  db: number;
  name: ByteString = '';
  #libraryName: ByteString = '';
  libraryVersion: ByteString = '';
  replyMode: ClientSession['replyMode'] = 'on';
  readonly multi: Multi = new Multi(this);
  lockInterest: LockInterest = NO_INTEREST;
  activeMs: number;
  lastCommand = 'NULL';
  closed = false;
  /** The client has half-closed the connection. */
  hasSentAll = false;
  /** The current command changed subscriptions or killed a subscriber on another member. */
  #hasAnnounced = false;
  /** Number of replies that wait until the other members can see such a change. */
  #withheld = 0;
  readonly #auth: Authentication;
  readonly #tracking: ReadTracking = new ReadTracking(this);
  readonly #preconditions: Preconditions;
  readonly #subscriptions: Subscriptions;
  readonly #lease: SessionLease;
  readonly #parser = new RequestParser();
  readonly #replies: ReplyQueue;
  readonly #core: RedisServer;
  readonly #reads: ReadQueue;
  readonly #wire: Wire;
  readonly flow: Flow;
  /** Separate, because `flow` may wait for room in the log. */
  readonly #outputFlow: Flow;
  /** Received, and not yet copied into the parser. */
  #chunk: Buffer | undefined;
  /** A parsed request that cannot start yet. */
  #waiting: Request | undefined;
  #gathered: ReadBatch | undefined;
  #logged = 0;
  #reading = 0;
  #watching = 0;
  /** No later request starts until this one is answered. */
  #blocking: Slot | undefined;
  /** The flow has the task that starts requests. */
  #isScheduled = false;
  /** The waiting request found no room in the log. */
  #lacksRoom = false;
  /** MONITOR has shown the waiting request. */
  #isShown = false;
  #paused = false;

  constructor(core: RedisServer, wire: Wire, id: number) {
    const server = core.context;
    this.server = server;
    this.id = id;
    this.address = wire.address;
    this.localAddress = wire.localAddress;
    this.mode = wire.mode ?? wire.face ?? 'standalone';
    this.home = wire.home;
    this.db = wire.home ?? 0;
    this.identity = { id, address: wire.address };
    this.connectedMs = server.clock.monotonicMs();
    this.activeMs = this.connectedMs;
    this.#subscriptions = new Subscriptions(server.pubsub, this);
    this.#lease = new SessionLease(server, this);
    this.#core = core;
    this.#auth = new Authentication(this, wire);
    this.#preconditions = new Preconditions(this, core);
    this.#wire = wire;
    const client = core.clients.connect(connectionOf(this));
    this.flow = client.newFlow();
    this.#outputFlow = client.newFlow();
    this.#reads = new ReadQueue(this, this.flow);
    this.#replies = new ReplyQueue(this, wire, core.scheduler, server.statistics, this.#outputFlow);
    this.#auth.reset();
    this.#parser.limited = !this.authenticated;
  }

  get pending(): number {
    return this.#replies.length;
  }

  get buffers(): ClientSession['buffers'] {
    return { qbuf: this.#parser.buffered, qbufFree: this.#parser.room, ...this.#replies.buffers };
  }

  get blocked(): boolean {
    return this.#blocking !== undefined;
  }

  /** The blocking command, if it went through the log. */
  get #queued(): LoggedSlot | undefined {
    return this.#blocking instanceof LoggedSlot ? this.#blocking : undefined;
  }

  /** Takes ownership of the chunk. */
  receive(chunk: Buffer): void {
    if (this.closed || this.#replies.ending) return;
    this.activeMs = this.server.clock.monotonicMs();
    this.#preconditions.received(this.activeMs);
    this.flow.client.bytesIn += chunk.length;
    this.#chunk = chunk;
    this.proceed();
    this.#takeChunk();
    this.#throttle();
    if (this.closed || this.#parser.buffered <= LIMITS.connectionBytesInFlightMax) return;
    this.#core.backlogs.progressed(this);
    this.#core.backlogs.grew(this);
  }

  backlogBytes(): number {
    return this.#replies.unsentBytes + this.#parser.buffered;
  }

  cutOff(): void {
    this.destroy();
  }

  /** The client has read some of what was written. */
  drained(): void {
    this.#core.backlogs.progressed(this);
    if (!this.closed) this.#replies.pump();
    this.proceed();
  }

  /** Starts the requests that can start, as soon as the scheduler allows it. */
  proceed(): void {
    if (this.#isScheduled || this.closed) return;
    if (!this.#hasInput || !this.#mayStart()) {
      this.#rest();
      return;
    }
    this.#isScheduled = true;
    this.flow.run(this.#step);
  }

  get #hasInput(): boolean {
    if (this.#chunk !== undefined || this.#waiting !== undefined) return true;
    return this.#parser.buffered > 0 || this.hasSentAll;
  }

  #takeChunk(): void {
    if (this.#chunk !== undefined) this.#parser.append(this.#chunk);
    this.#chunk = undefined;
  }

  readonly #step = (): boolean => {
    this.#takeChunk();
    this.#lacksRoom = false;
    if ((this.#mayStart() && this.#next() && this.#hasInput) || this.#lacksRoom) return true;
    this.#isScheduled = false;
    this.#rest();
    return false;
  };

  /** Asks for room in the log. After false, the request is tried again when there is room. */
  maySubmit(kind: string, bytes: number): boolean {
    this.#lacksRoom = !this.flow.maySubmit(kind, bytes);
    return !this.#lacksRoom;
  }

  #rest(): void {
    this.#sendReads();
    this.#throttle();
    if (this.hasSentAll) this.#stopWaiting();
  }

  /** A half-closed client may be gone, so it must not wait in a queue or in CLIENT PAUSE. */
  #stopWaiting(): void {
    if (this.#core.waits.has(this.#blocking) || this.server.pause.waiting.has(this)) this.destroy();
  }

  #mayStart(): boolean {
    if (this.closed || this.#replies.ending || this.#blocking !== undefined) return false;
    return this.#replies.hasRoom && !this.#preconditions.isWaiting;
  }

  /** Starts one request. Returns false if there is none, or if it has to wait. */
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
    if (!started) return false;
    this.#preconditions.started();
    this.#isShown = false;
    return true;
  }

  /** Pauses the socket while no request can start and too much input is buffered. */
  #throttle(): void {
    const full = this.#parser.buffered > HELD_BYTES_MAX && this.#hasReadEnough();
    if (full === this.#paused || this.closed) return;
    this.#paused = full;
    if (full) this.#wire.pause();
    else this.#wire.resume();
  }

  #hasReadEnough(): boolean {
    if (this.flow.isHeld) return true;
    const readsAhead = !this.#parser.limited && this.#replies.isFull;
    const bytesMax = readsAhead ? READ_AHEAD_BYTES_MAX : LIMITS.connectionBytesInFlightMax;
    return !this.#mayStart() && this.#parser.buffered > bytesMax;
  }

  #start(request: Request): boolean {
    const size = request.sizeBytes;
    if (this.#preconditions.awaitsJoining(request)) return false;
    const unwelcome = this.#auth.useCertificate();
    if (unwelcome !== undefined) {
      this.#answer(NO_COMMAND, unwelcome, size);
      this.end();
      return true;
    }
    if (this.#parser.limited && this.tenant !== undefined) this.#parser.limited = false;
    const spec = admit(this, request, size, this.#core.simple);
    if (spec === 'close') {
      this.destroy();
      return false;
    }
    if (isErrorReply(spec)) {
      this.#answer(NO_COMMAND, this.#preconditions.failure ?? reject(this, request, spec), size);
      return true;
    }
    if (this.#preconditions.delays(spec, request)) return false;
    const { failure } = this.#preconditions;
    if (failure !== undefined) {
      this.#answer(spec, failure, size);
      return true;
    }
    if (this.server.monitors.size > 0 && !this.#isShown) showCommand(this, spec, request);
    this.#isShown = true;
    if (spec.name === 'exec') return this.#exec(spec, size);
    if (this.multi.open !== undefined && !RUNS_IN_MULTI.has(spec.name)) {
      this.#answer(spec, this.multi.hold(spec, request), size);
      return true;
    }
    if (spec.local !== undefined) return this.#local(spec, request, size);
    if (spec.name === 'keys' && needsSlicedKeys(this)) return this.#listKeys(spec, request, size);
    return onlyReads(this, spec, request)
      ? this.#read(spec, request, size)
      : this.#write(spec, request, size);
  }

  #local(spec: SessionCommand, request: Request, size: number): boolean {
    // Subscriptions in a pipeline share one commit.
    const passed = this.#withheld > 0 && /^[ps]?subscribe$/.test(spec.name) ? this.#withheld : 0;
    if (spec.exclusive === true && this.#replies.length > passed) return false;
    this.lastCommand = spec.name;
    const argv = request.argv();
    const reply = runLocal(this, spec, argv);
    if (reply === WRONG_PASSWORD) this.#logInAgain(spec, argv, size);
    else this.#answer(spec, reply, size);
    this.#parser.limited = !this.authenticated;
    return true;
  }

  /** No later request starts until the returned slot is settled. */
  #block(spec: SessionCommand, size: number): Slot {
    const slot = new Slot(this.#base(spec, size));
    this.#replies.push(slot);
    this.#blocking = slot;
    return slot;
  }

  #logInAgain(spec: SessionCommand, argv: readonly ByteString[], size: number): void {
    const slot = this.#block(spec, size);
    const retry = (): void => {
      const reply = runLocal(this, spec, argv);
      if (reply === WRONG_PASSWORD) recordDeniedLogin(this, argv);
      this.#parser.limited = !this.authenticated;
      this.#settle(slot, reply);
    };
    this.#auth.beforeRetry({
      reached: () => this.flow.run(retry),
      // Without a read index, the password is not known to be wrong.
      failed: () => this.#settle(slot, LOGIN_LATER),
    });
  }

  #listKeys(spec: SessionCommand, request: Request, size: number): boolean {
    if (this.#logged > 0 || this.#reading > 0) return false;
    this.lastCommand = spec.name;
    const slot = this.#block(spec, size);
    listKeysInSlices(this, request.argument(1), (reply) => this.#settle(slot, reply));
    return true;
  }

  #read(spec: SessionCommand, request: Request, size: number): boolean {
    if (this.#logged > 0 && !this.maySubmit(kindOf(spec, request), size)) return false;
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

  #write(spec: SessionCommand, request: Request, size: number): boolean {
    if (this.#reading > 0 || !this.maySubmit(kindOf(spec, request), size)) return false;
    const slot = this.#submit(spec, request, size, false);
    if (spec.blocks?.(slot.argv ?? []) === true) this.#blocking = slot;
    return true;
  }

  #submit(spec: SessionCommand, request: Request, size: number, readOnly: boolean): LoggedSlot {
    this.lastCommand = spec.name;
    const base = this.#base(spec, size);
    const again = spec.completed !== undefined || spec.blocks !== undefined || base.tracked;
    const argv = again ? request.argv() : undefined;
    const slot = new LoggedSlot(this, base, this.db, argv);
    const identity = base.tracked ? this.#tracking.identity : this.identity;
    const sender = mayRunScript(spec) ? withAdminRight(this, identity) : identity;
    this.#enter(slot, encodeCommand(this, sender, this.#core.encoder, readOnly, spec, request));
    return slot;
  }

  #enter(slot: LoggedSlot, command: Uint8Array): void {
    this.#logged++;
    this.#replies.push(slot);
    slot.command = command;
    slot.sequence = this.flow.submit(command, slot);
  }

  #exec(spec: SessionCommand, size: number): boolean {
    // EXEC carries what WATCH saw, and a write waits for the reads before it.
    if (this.#reading > 0 || this.#watching > 0) return false;
    const { open: transaction, watched, dirty, hasData, runsAlone } = this.multi;
    if (runsAlone && this.#replies.length > 0) return false;
    this.lastCommand = spec.name;
    if (transaction === undefined) {
      this.#answer(spec, error('ERR EXEC without MULTI'), size);
      return true;
    }
    const isLogged = hasData && !transaction.failed && !dirty;
    if (isLogged && !this.maySubmit(kindOfTransaction(transaction), transaction.sizeBytes)) {
      return false;
    }
    this.multi.discard();
    if (transaction.failed) this.#answer(spec, error(EXEC_ABORT), size);
    else if (dirty) this.#answer(spec, NULL_ARRAY, size);
    else if (hasData) this.#submitTransaction(spec, transaction, watched);
    else this.#answer(spec, new HeldRun(this, transaction.held).finish([]), size);
    return true;
  }

  #submitTransaction(
    spec: SessionCommand,
    { held, posted, sizeBytes: size }: OpenTransaction,
    watched: readonly WatchedKey[],
  ): void {
    const run = new HeldRun(this, held);
    const slot = new LoggedSlot(this, this.#base(spec, size), this.db, undefined, run);
    // Later requests must wait for the changes that EXEC makes to the connection.
    if (run.hasOwn) this.#blocking = slot;
    const { client, commands, turns } = run;
    const args = { client, watched, posted, commands, turns };
    this.#enter(slot, encodeTransaction(this.#core.encoder, this.principal, args));
  }

  #base(spec: SessionCommand, sizeBytes: number) {
    const exempt = spec.name === 'client|reply';
    const silent = !exempt && this.replyMode !== 'on';
    if (!exempt && this.replyMode === 'skip-next') this.replyMode = 'on';
    const tracked = this.#tracking.takeCaching(spec);
    return { spec, sizeBytes, silent, tracked, startedMs: this.activeMs };
  }

  /** Answers a request whose reply is already known. */
  #answer(spec: SessionCommand, reply: Reply, size: number): void {
    const slot = new Slot(this.#base(spec, size));
    this.#replies.push(slot);
    this.#complete(slot, reply);
  }

  /** Withholds the reply to a subscription change until every member can see the change. */
  #complete(slot: Slot, reply: Reply): void {
    const { announcer } = this.#core;
    // A Sentinel has to work without a quorum.
    slot.isWithheld = this.#hasAnnounced && this.mode !== 'sentinel';
    this.#hasAnnounced = false;
    this.#replies.complete(slot, reply);
    if (!slot.isWithheld) return;
    this.#withheld++;
    announcer.whenKnown((isKnown) => {
      this.#withheld--;
      slot.isWithheld = !isKnown;
      if (isKnown) this.drained();
      else this.destroy();
    });
  }

  get libraryName(): ByteString {
    return this.#libraryName;
  }

  set libraryName(name: ByteString) {
    this.#libraryName = name;
    const { id, address, server } = this;
    const isKnown = name !== '' && server.replica.state.featureLevel >= LIBRARY_LEVEL;
    const library = name.slice(0, LIBRARY_BYTES_MAX);
    this.identity = { id, address, ...(isKnown && { library }) };
  }

  /** The client has half-closed. Pending requests are answered, then the connection ends. */
  receivedAll(): void {
    this.hasSentAll = true;
    this.drained();
  }

  resume(): void {
    this.#preconditions.isWaiting = false;
    this.drained();
  }

  /** Called when apply of this connection's EXEC reaches a connection command. */
  runLocalStep(results: readonly Reply[]): void {
    this.#queued?.held?.runLocalStep(results);
  }

  // ---- its user ---------------------------------------------------------------------------

  get trusted(): boolean | undefined {
    return this.#wire.trusted;
  }

  get origin(): string {
    return this.#wire.origin?.() ?? this.address;
  }

  get user(): ByteString {
    return this.#auth.user;
  }

  get principal(): Principal {
    return this.#auth.principal;
  }

  get tenant(): Tenant | undefined {
    return tenantOf(this.server.replica.state, this.principal);
  }

  get authenticated(): boolean {
    return this.#auth.isAuthenticated;
  }

  authenticate(name: ByteString, password: ByteString): boolean {
    return this.#auth.logIn(name, password);
  }

  denied({ reason, object }: Refusal, context: DeniedContext, user = this.user): void {
    const { denied, clock, gate } = this.server;
    const { tenant } = this;
    // Redisson tries `test1` at connect and does not need it, so `doctor` must not suggest it.
    const isName = (reason === 'key' && object !== 'test1') || reason === 'channel';
    if (tenant !== undefined && isName) gate.noteRefusal(tenant, REDIS_NAMES, object);
    denied.add(
      { reason, object, context, user, client: describeClient(this) },
      clock.monotonicMs(),
    );
  }

  mayRead(key: ByteString): boolean {
    return this.#auth.mayRead(key);
  }

  mayHear(kind: SubscriptionKind, name: ByteString): boolean {
    return this.#auth.mayHear(kind, name);
  }

  get isWithinRights(): boolean {
    return this.#auth.stillAllows(this.#queued);
  }

  answered(slot: Slot, reply: Reply): void {
    recordAnswer(this.server, this, slot, isError(reply) ? reply.text : undefined);
  }

  // ---- subscriptions ----------------------------------------------------------------------

  get subscribed(): boolean {
    return this.#subscriptions.size > 0;
  }

  get monitoring(): boolean {
    return this.server.monitors.has(this);
  }

  set monitoring(on: boolean) {
    for (const monitors of [this.server.monitors, monitorsOfProcess]) {
      if (on) monitors.add(this);
      else monitors.delete(this);
    }
  }

  get counts(): Record<SubscriptionKind, number> {
    return this.#subscriptions.counts;
  }

  subscribe(kind: SubscriptionKind, name: ByteString): void {
    this.#subscriptions.add(kind, name);
    this.#announce();
  }

  unsubscribe(kind: SubscriptionKind, name: ByteString): void {
    this.#subscriptions.delete(kind, name);
    this.#announce();
  }

  #unsubscribeAll(): void {
    if (!this.subscribed) return;
    this.#subscriptions.dropSome(this.#subscriptions.size);
    this.#announce();
  }

  #announce(): void {
    this.#hasAnnounced = true;
    this.flow.client.watches = this.#subscriptions.size;
    this.#core.announcer.changedClient(this.id);
  }

  killElsewhere(id: number): void {
    this.#hasAnnounced = true;
    this.#core.announcer.kill(id);
  }

  subscriptions(kind: SubscriptionKind): ByteString[] {
    return this.#subscriptions.names(kind);
  }

  // ---- tracking ---------------------------------------------------------------------------

  get tracking(): TrackingMode | undefined {
    return this.#tracking.mode;
  }

  setTracking(mode: TrackingMode | undefined): void {
    this.#tracking.set(mode);
  }

  get caching(): boolean | undefined {
    return this.#tracking.caching;
  }

  set caching(caching: boolean | undefined) {
    this.#tracking.caching = caching;
  }

  setLockInterest(interest: LockInterest): void {
    this.lockInterest = interest;
    this.server.lockNews.changedInterest(this);
  }

  keepLease(): void {
    this.#lease.keep();
  }

  // ---- callbacks of slots -----------------------------------------------------------------

  applied(slot: LoggedSlot, outcome: CommandOutcome): void {
    this.#logged--;
    this.#core.audits.applied(slot.sequence, this);
    this.#auth.ranCommand();
    if (slot.spec.watches) this.#watching--;
    if (slot.spec.identified === true || slot.held !== undefined) this.#lease.adopt();
    if (slot.tracked) this.#tracking.applied(slot);
    if (outcome.kind === 'void') {
      if (outcome.reason === 'budget') this.#settle(slot, error(OVER_BUDGET));
      else if (outcome.reason === 'bridged')
        this.#settle(slot, error(bridgedBecause(outcome.cause)));
      else if (outcome.reason === 'no-space') this.#settle(slot, error(outOfMemory(outcome.cause)));
      else if (outcome.reason === 'denied') this.#settle(slot, TENANT_DENIED);
      else this.destroy();
      return;
    }
    const reply = outcome.result as Reply;
    if (reply === null || reply === 0) noteRefusedAttempt(this.#core.awaited, slot, reply);
    slot.hasWaited = isQueued(reply);
    if (isQueued(reply)) this.#core.waits.add(slot, this);
    else this.#settle(slot, this.closed ? reply : completedReply(this, slot, reply));
    if (this.hasSentAll) this.#stopWaiting();
  }

  leaveQueue(withError: boolean): boolean {
    return this.#core.waits.leave(this.#blocking, withError);
  }

  unblock(slot: LoggedSlot, reply: Reply): void {
    this.#settle(slot, reply);
  }

  #settle(slot: Slot, reply: Reply): void {
    if (this.closed) return;
    if (this.#blocking === slot) this.#blocking = undefined;
    this.#complete(slot, reply);
    this.proceed();
  }

  read(batch: ReadBatch, times: ReadTimes): void {
    this.#reads.push(batch, times);
  }

  answerRead(slot: ReadSlot, times: ReadTimes): void {
    const { spec, argv, db } = slot;
    this.#reading--;
    this.#auth.ranCommand();
    const options = this.#core.readOptions(this, db, times);
    const execution = slot.tracked
      ? this.#tracking.execution(options)
      : new CommandExecution(options);
    const reply = performRead(execution, spec, argv);
    if (spec.watches) this.#watching--;
    this.#complete(slot, completedReply(this, slot, reply));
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
    this.proceed();
  }

  #sendReads(): void {
    const batch = this.#gathered;
    if (batch === undefined) return;
    this.#gathered = undefined;
    readIndex(this.server.replica, batch);
  }

  // ---- out-of-band messages and closing ---------------------------------------------------

  get isAuthor(): boolean {
    const slot = this.#replies.unanswered;
    return slot instanceof LoggedSlot && this.#core.isApplying(slot.sequence);
  }

  deliver(message: Message, ahead = false): void {
    if (this.closed) return;
    // As in newer Redis versions, a command's sender gets the reply before the messages it caused.
    // An invalidation must not overtake the reply that it invalidates.
    this.#replies.message(message, !ahead && (this.#replies.isBehind || this.isAuthor));
    this.#core.backlogs.grew(this);
  }

  reset(): void {
    this.multi.discard();
    this.setTracking(undefined);
    this.setLockInterest(NO_INTEREST);
    this.#unsubscribeAll();
    this.monitoring = false;
    this.name = '';
    this.protocol = 2;
    this.db = this.home ?? 0;
    this.replyMode = 'on';
    this.#auth.reset();
  }

  end(): void {
    this.#replies.end();
  }

  destroy(): void {
    if (this.closed) return;
    this.#replies.destroy();
    this.close();
  }

  /** The socket is gone. Releases everything that the connection held in the cluster. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.server.pause.waiting.delete(this);
    this.setTracking(undefined);
    this.setLockInterest(NO_INTEREST);
    this.monitoring = false;
    this.server.watches.clear(this.multi);
    this.#lease.end();
    this.#core.forget(this, this.#blocking);
    this.flow.close();
    this.#outputFlow.close();
    this.#leave();
  }

  /** The client stays known to the scheduler until its subscriptions are removed. */
  #leave(): void {
    const { client } = this.flow;
    const { subscribed } = this;
    const hasMore = this.#subscriptions.dropSome();
    if (subscribed) this.#announce();
    if (!hasMore) {
      client.end();
      return;
    }
    client.newFlow().run(() => this.#subscriptions.dropSome() || client.end());
  }
}
