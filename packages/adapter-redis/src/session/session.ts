import { readIndex } from '@lockstep/replica';
import type { Consumer } from '@lockstep/listener';
import type { LockstepError } from '@lockstep/model';
import { ANONYMOUS, type ByteString, LIMITS, type Principal } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import { READ } from '../acl/key-access.ts';
import { DEFAULT_NAME, DEFAULT_PRINCIPAL, principalOf, usersOf } from '../acl/user-table.ts';
import { describeClient } from '../commands/client.ts';
import { commandTable, resolveCommand } from '../commands/command-table.ts';
import type { DeniedContext } from '../local/denied-log.ts';
import type {
  ServerContext,
  ClientSession,
  OpenTransaction,
  SessionCommand,
} from '../local/client-session.ts';
import { type LockInterest, NO_INTEREST } from '../local/locks/news.ts';
import { logIn } from '../local/login.ts';
import { showCommand } from '../local/monitor.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import { remembersReads, type TrackingMode } from '../local/tracking.ts';
import { catchUp } from '../local/watch-registry.ts';
import type { ExecutionOptions } from '../procedures/execution.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { encodeTransaction } from '../procedures/procedures.ts';
import { declaredReads, TRACKED_LEVEL, TrackedExecution } from '../procedures/tracked-execution.ts';
import type { ClientIdentity, Refusal } from '../state/command.ts';
import { monitorsOfProcess } from '../scripting/monitored.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import { isProtocolError, type Request, RequestParser } from '../wire/codec.ts';
import {
  bridgedBecause,
  LOGIN_LATER,
  OUT_OF_MEMORY,
  OVER_BUDGET,
  replyOf,
  WRONG_PASSWORD,
} from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import type { PushReply, StatusReply } from '../wire/reply.ts';
import { error, isError, isQueued, NULL_ARRAY, type Reply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { PortMode, Wire } from '../wire/wire.ts';
import { mayRunScript, withAdminRight } from './administration.ts';
import { admit, EXEC_ABORT, isErrorReply, onlyReads, RUNS_IN_MULTI, reject } from './admission.ts';
import type { RedisServer } from './server.ts';
import { completedReply, encodeCommand, holdCommand, runLocal } from './held-commands.ts';
import { HeldRun } from './held-run.ts';
import { Pace } from './pace.ts';
import type { ReadTimes } from './read-queue.ts';
import { ReadQueue, type ReadQueueOwner } from './read-queue.ts';
import { ReplyQueue } from './reply-queue.ts';
import { SessionLease } from './session-lease.ts';
import { LoggedSlot, NO_COMMAND, ReadBatch, ReadSlot, Slot, type SlotOwner } from './slot.ts';
import { recordAnswer } from './slow-commands.ts';
import { changesLock } from './stall-detector.ts';
import { Subscriptions } from './subscriptions.ts';

/** Members below this feature level cannot decode a client identity with a library name. */
const LIBRARY_LEVEL = 2;
/** The library name goes into the log with every LOCK command. */
const LIBRARY_BYTES_MAX = 64;
/** Many clients write a whole pipeline before they read, so pausing early would deadlock. */
const READ_AHEAD_BYTES_MAX = 64 * 1024 * 1024;
/** Commands that a member answers before it has joined its cluster. */
const PROBES = /^(?:ping|info|quit)$/i;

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
  user: ByteString = DEFAULT_NAME;
  /** ANONYMOUS until the client authenticates, or runs a command while no password is required. */
  principal: Principal = ANONYMOUS;
  replyMode: ClientSession['replyMode'] = 'on';
  transaction: OpenTransaction | undefined;
  watched: WatchedKey[] = [];
  watchedBytes = 0;
  dirty = false;
  tracking: TrackingMode | undefined;
  caching: boolean | undefined;
  lockInterest: LockInterest = NO_INTEREST;
  activeMs: number;
  lastCommand = 'NULL';
  closed = false;
  /** No request starts until `resume`. */
  #postponed = false;
  /** The client has half-closed the connection. */
  #hasSentAll = false;
  /** The received bytes may have waited in the socket while this member stalled. */
  #mayBeStale = false;
  /** The current command changed subscriptions or killed a subscriber on another member. */
  #hasAnnounced = false;
  /** Number of replies that wait until the other members can see such a change. */
  #withheld = 0;
  /** Set when the waiting request has its read index, or the error instead. */
  #current: { readonly failure?: Reply } | undefined;
  /** Whether apply emits `read` events for this connection's scripts and transactions. */
  #isToldReads = false;
  readonly #subscriptions: Subscriptions;
  readonly #lease: SessionLease;
  readonly #parser = new RequestParser();
  readonly #replies: ReplyQueue;
  readonly #core: RedisServer;
  readonly #reads: ReadQueue;
  readonly #wire: Wire;
  readonly #pace: Pace;
  /** A parsed request that cannot start yet. */
  #waiting: Request | undefined;
  #gathered: ReadBatch | undefined;
  #logged = 0;
  #reading = 0;
  #watching = 0;
  /** No later request starts until this one is answered. */
  #blocking: Slot | undefined;
  #processing = false;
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
    this.#wire = wire;
    this.#reads = new ReadQueue(this, core.context.clock, core.scheduler);
    this.#pace = new Pace(core.context.clock, core.scheduler, () => this.#process());
    this.#replies = new ReplyQueue(this, wire, core.scheduler, core.context.statistics);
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
    this.#mayBeStale = this.#core.stalls.mayBeStale(this.activeMs);
    this.#parser.append(chunk);
    this.#process();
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
    if (this.#hasSentAll) this.#stopWaiting();
  }

  /** A half-closed client may be gone, so it must not wait in a queue or in CLIENT PAUSE. */
  #stopWaiting(): void {
    if (this.#core.waits.has(this.#blocking) || this.server.pause.waiting.has(this)) this.destroy();
  }

  #mayStart(): boolean {
    if (this.closed || this.#replies.ending || this.#blocking !== undefined) return false;
    return this.#replies.hasRoom && !this.#postponed && !this.#pace.isResting;
  }

  /** Starts one request. Returns false if there is none, or if it has to wait. */
  #next(): boolean {
    let request = this.#waiting;
    if (request === undefined) {
      const parsed = this.#parser.next();
      if (parsed === undefined && this.#hasSentAll) this.end();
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
    if (started) this.#current = undefined;
    return started;
  }

  /** Pauses the socket while no request can start and too much input is buffered. */
  #throttle(): void {
    const readsAhead = !this.#parser.limited && this.#replies.isFull;
    const bytesMax = readsAhead ? READ_AHEAD_BYTES_MAX : LIMITS.connectionBytesInFlightMax;
    const full = !this.#mayStart() && this.#parser.buffered > bytesMax;
    if (full === this.#paused || this.closed) return;
    this.#paused = full;
    if (full) this.#wire.pause();
    else this.#wire.resume();
  }

  #start(request: Request): boolean {
    const size = request.sizeBytes;
    if (this.#awaitsJoining(request)) return false;
    const spec = admit(this, request, size, this.#core.simple);
    if (spec === 'close') {
      this.destroy();
      return false;
    }
    if (isErrorReply(spec)) {
      this.#answer(NO_COMMAND, this.#current?.failure ?? reject(this, request, spec), size);
      return true;
    }
    if (this.#postpones(spec, request) || this.#checksClient(spec, request)) return false;
    if (this.#awaitsSubscribers(spec)) return false;
    const failure = this.#current?.failure;
    if (failure !== undefined) {
      this.#answer(spec, failure, size);
      return true;
    }
    if (this.server.monitors.size > 0) showCommand(this, spec, request);
    if (spec.name === 'exec') return this.#exec(spec, size);
    if (this.transaction !== undefined && !RUNS_IN_MULTI.has(spec.name)) {
      this.#answer(spec, holdCommand(this, this.transaction, spec, request), size);
      return true;
    }
    if (spec.local !== undefined) return this.#local(spec, request, size);
    return onlyReads(this, spec, request)
      ? this.#read(spec, request, size)
      : this.#write(spec, request, size);
  }

  /** A new member's empty state has no users and an old feature level: it cannot judge requests. */
  #awaitsJoining(request: Request): boolean {
    const { replica } = this.server;
    if (replica.joined !== false || this.#current !== undefined) return false;
    if (PROBES.test(request.argument(0))) return false;
    this.#postponed = true;
    readIndex(replica, {
      reached: () => this.#goOn(),
      failed: (failure) => {
        const reply = replyOf(failure);
        if (reply === undefined) this.destroy();
        else this.#goOn(reply);
      },
    });
    return true;
  }

  /** Resumes the waiting request, with its read index or with an error. */
  #goOn(failure?: Reply): void {
    this.#current = failure === undefined ? {} : { failure };
    this.resume();
  }

  /** After a stall, delays a lock change until it is clear that the client is still connected. */
  #checksClient(spec: SessionCommand, request: Request): boolean {
    if (!this.#mayBeStale) return false;
    const commands = this.transaction?.held ?? [{ spec, argv: request.argv() }];
    const runsNow = this.transaction === undefined || spec.name === 'exec';
    if (!runsNow || !commands.some((one) => changesLock(one.spec, one.argv))) return false;
    this.#postponed = true;
    this.#core.stalls.afterBacklog(() => {
      this.#mayBeStale = false;
      if (this.#hasSentAll) this.destroy();
      else this.resume();
    });
    return true;
  }

  /** Delays a reply about subscribers until this member has every confirmed subscription. */
  #awaitsSubscribers(spec: SessionCommand): boolean {
    const { transaction } = this;
    if (spec.seesSubscribers === undefined && transaction === undefined) return false;
    if (this.#current !== undefined || (transaction !== undefined && spec.name !== 'exec')) {
      return false;
    }
    const { announcer } = this.#core;
    const wants = (transaction?.held ?? [{ spec }]).map((one) => one.spec.seesSubscribers);
    const isNeeded = wants.includes('always');
    const isPossible = announcer.usesLog && this.server.replica.inContact;
    if (!isNeeded && !(isPossible && wants.includes('if-possible'))) return false;
    this.#postponed = true;
    announcer.whenCurrent({
      reached: () => this.#goOn(),
      failed: (failure) => {
        const reply = replyOf(failure);
        if (!isNeeded) this.#goOn();
        else if (reply === undefined || transaction !== undefined) this.destroy();
        else this.#goOn(reply);
      },
    });
    return true;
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

  /** Retries AUTH after a read index: this member may not have applied a new user yet. */
  #logInAgain(spec: SessionCommand, argv: readonly ByteString[], size: number): void {
    const slot = new Slot(this.#base(spec, size));
    this.#replies.push(slot);
    this.#blocking = slot;
    readIndex(this.server.replica, {
      reached: () => {
        const reply = runLocal(this, spec, argv);
        if (reply === WRONG_PASSWORD) this.#deniedLogin(argv);
        this.#parser.limited = !this.authenticated;
        this.#settle(slot, reply);
      },
      // Without a read index, the password is not known to be wrong.
      failed: () => this.#settle(slot, LOGIN_LATER),
    });
  }

  #read(spec: SessionCommand, request: Request, size: number): boolean {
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
    if (this.#reading > 0) return false;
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
    const identity = base.tracked ? this.#trackedIdentity : this.identity;
    const sender = mayRunScript(spec) ? withAdminRight(this, identity) : identity;
    this.#enter(slot, encodeCommand(this, sender, this.#core.encoder, readOnly, spec, request));
    return slot;
  }

  #enter(slot: LoggedSlot, command: Uint8Array): void {
    this.#logged++;
    this.#replies.push(slot);
    slot.command = command;
    slot.sequence = this.server.replica.submit(command, slot);
  }

  #exec(spec: SessionCommand, size: number): boolean {
    // EXEC carries what WATCH saw, and a write waits for the reads before it.
    if (this.#reading > 0 || this.#watching > 0) return false;
    const { transaction, watched, dirty } = this;
    const held = transaction?.held ?? [];
    const hasData = watched.length > 0 || held.some((one) => one.spec.local === undefined);
    // Wait for earlier replies if EXEC changes the connection or has no data commands. Also wait
    // under WATCH: an earlier command may change a watched key and leave it looking as before.
    const isAlone = !hasData || watched.length > 0 || held.some((one) => one.spec.exclusive);
    if (isAlone && this.#replies.length > 0) return false;
    this.lastCommand = spec.name;
    if (transaction === undefined) {
      this.#answer(spec, error('ERR EXEC without MULTI'), size);
      return true;
    }
    this.transaction = undefined;
    this.server.watches.clear(this);
    if (transaction.failed) this.#answer(spec, error(EXEC_ABORT), size);
    else if (dirty) this.#answer(spec, NULL_ARRAY, size);
    else if (hasData) this.#submitTransaction(spec, transaction, watched);
    else this.#answer(spec, new HeldRun(this, held).finish([]), size);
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
    const tracked = this.#takeCaching(spec);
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

  // ---- what a command waits for before it starts -------------------------------------------

  /** True when the command must not start yet; it is tried again at `resume`. */
  #postpones(spec: SessionCommand, request: Request): boolean {
    const ending = spec.name === 'exec' ? this.transaction : undefined;
    const { pause, replica } = this.server;
    if (
      pause.isOn &&
      pause.stops(replica.state, ending?.held ?? [{ spec, argv: request.argv() }])
    ) {
      this.#postponed = true;
      pause.waiting.add(this);
    } else if (ending !== undefined) this.#catchUp(ending);
    return this.#postponed;
  }

  #catchUp(transaction: OpenTransaction): void {
    if (transaction.posted || transaction.failed || this.dirty || this.pending > 0) return;
    const absent = this.watched.filter((one) => one.revision === 0 && one.token === undefined);
    if (absent.length === 0) return;
    this.#postponed = true;
    catchUp(this.server.replica, this, absent, (posted) => {
      if (posted === undefined) this.dirty = true;
      else transaction.posted = posted;
      this.resume();
    });
  }

  /** The client has half-closed. Pending requests are answered, then the connection ends. */
  receivedAll(): void {
    this.#hasSentAll = true;
    this.drained();
  }

  resume(): void {
    this.#postponed = false;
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

  get authenticated(): boolean {
    if (this.principal !== ANONYMOUS) return true;
    return this.server.password === '' && usersOf(this.server.replica.state).isOpen;
  }

  authenticate(name: ByteString, password: ByteString): boolean {
    const principal = logIn(this.server, name, password);
    if (principal === undefined) return false;
    this.user = name;
    this.principal = principal;
    return true;
  }

  /** As in Redis, a client admitted without a password stays authenticated if one is set later. */
  #letIn(): void {
    if (this.principal === ANONYMOUS && this.authenticated) this.principal = DEFAULT_PRINCIPAL;
  }

  denied({ reason, object }: Refusal, context: DeniedContext, user = this.user): void {
    const { denied, clock } = this.server;
    denied.add(
      { reason, object, context, user, client: describeClient(this) },
      clock.monotonicMs(),
    );
  }

  mayRead(key: ByteString): boolean {
    const access = usersOf(this.server.replica.state).accessOf(this.principal);
    return access?.allowsKey(key, READ, this.server.pubsub.matching.of(this)) ?? true;
  }

  mayHear(kind: SubscriptionKind, name: ByteString, matcher = new Matcher()): boolean {
    const access = usersOf(this.server.replica.state).accessOf(this.principal);
    return access === undefined || access.allowsChannel(name, kind === 'pattern', matcher);
  }

  /** `AUTH [name] password`, `HELLO … AUTH name password …`. */
  #deniedLogin(argv: readonly ByteString[]): void {
    const object = argv[0]!.toUpperCase();
    const at = object === 'HELLO' ? argv.findIndex((word) => /^auth$/i.test(word)) + 1 : 1;
    const name = object === 'AUTH' && argv.length === 2 ? DEFAULT_NAME : argv[at]!;
    this.denied({ reason: 'auth', object }, 'toplevel', name);
  }

  /** False if the user is deleted, or may no longer run its MONITOR, subscriptions or wait. */
  get isWithinRights(): boolean {
    const { state } = this.server.replica;
    const users = usersOf(state);
    if (this.principal !== ANONYMOUS && principalOf(state, this.user) !== this.principal) {
      return false;
    }
    const access = users.accessOf(this.principal);
    if (access === undefined) return true;
    const matcher = new Matcher();
    const mayHear = (kind: SubscriptionKind) =>
      this.subscriptions(kind).every((name) => this.mayHear(kind, name, matcher));
    const waiting = this.#queued;
    const resolve = (words: readonly ByteString[]) => resolveCommand(words, state.featureLevel);
    const monitor = commandTable.get('monitor')!;
    return (
      (!this.monitoring || access.refuses(monitor, ['monitor'], resolve) === undefined) &&
      (['channel', 'pattern', 'shard'] as const).every(mayHear) &&
      (waiting === undefined ||
        access.refuses(waiting.spec, waiting.argv ?? [], resolve) === undefined)
    );
  }

  answered(slot: Slot, reply: Reply): void {
    recordAnswer(this.server, this, slot, isError(reply) ? reply.text : undefined);
  }

  // ---- subscriptions ----------------------------------------------------------------------

  get subscribed(): boolean {
    return !this.#subscriptions.isEmpty;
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
    this.#subscriptions.clear();
    this.#announce();
  }

  #announce(): void {
    this.#hasAnnounced = true;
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

  setTracking(mode: TrackingMode | undefined): void {
    this.tracking = mode;
    this.#isToldReads = this.server.replica.state.featureLevel >= TRACKED_LEVEL;
    if (mode === undefined) this.caching = undefined;
    this.server.tracking.changedMode(this);
  }

  setLockInterest(interest: LockInterest): void {
    this.lockInterest = interest;
    this.server.lockNews.changedInterest(this);
  }

  /**
   * Whether to track the command's reads. Uses up CLIENT CACHING, except for a CLIENT command or a
   * command queued in MULTI.
   */
  #takeCaching({ name }: SessionCommand): boolean {
    if (this.tracking === undefined || this.transaction !== undefined) return false;
    if (name.startsWith('client|')) return false;
    const tracked = remembersReads(this);
    this.caching = undefined;
    return tracked;
  }

  get #trackedIdentity(): ClientIdentity {
    return this.#isToldReads ? { ...this.identity, tracked: true } : this.identity;
  }

  #trackedExecution(options: ExecutionOptions): TrackedExecution {
    return new TrackedExecution(options, (keys) => {
      if (!this.closed) this.server.tracking.remember(this, keys);
    });
  }

  /** Tracks the keys that a logged command declares, unless apply reports its actual reads. */
  #rememberLogged({ spec, argv }: LoggedSlot): void {
    if (argv === undefined || this.closed || (this.#isToldReads && spec.identified === true))
      return;
    this.server.tracking.remember(this, declaredReads(this.server.replica.state, spec, argv));
  }

  // ---- the lease of SESSION locks ---------------------------------------------------------

  /** Starts renewing if LOCK, possibly inside a script, has given this connection a lease. */
  adoptLease(): void {
    this.#lease.adopt();
  }

  keepLease(): void {
    this.#lease.keep();
  }

  // ---- callbacks of slots -----------------------------------------------------------------

  applied(slot: LoggedSlot, outcome: CommandOutcome): void {
    this.#logged--;
    this.#core.audits.applied(slot.sequence, this);
    this.#letIn();
    if (slot.spec.watches) this.#watching--;
    if (slot.spec.identified === true || slot.held !== undefined) this.adoptLease();
    if (slot.tracked) this.#rememberLogged(slot);
    if (outcome.kind === 'void') {
      if (outcome.reason === 'budget') this.#settle(slot, error(OVER_BUDGET));
      else if (outcome.reason === 'bridged')
        this.#settle(slot, error(bridgedBecause(outcome.cause)));
      else if (outcome.reason === 'no-space') this.#settle(slot, error(OUT_OF_MEMORY));
      else this.destroy();
      return;
    }
    const reply = outcome.result as Reply;
    slot.hasWaited = isQueued(reply);
    if (isQueued(reply)) this.#core.waits.add(slot, this);
    else this.#settle(slot, this.closed ? reply : completedReply(this, slot, reply));
    if (this.#hasSentAll) this.#stopWaiting();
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
    this.#letIn();
    const options = this.#core.readOptions(this, db, times);
    const execution = slot.tracked
      ? this.#trackedExecution(options)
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
    this.#process();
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

  deliver(message: PushReply | StatusReply, ahead = false): void {
    if (this.closed) return;
    // As in newer Redis versions, a command's sender gets the reply before the messages it caused.
    // An invalidation must not overtake the reply that it invalidates.
    this.#replies.message(message, !ahead && (this.#replies.isBehind || this.isAuthor));
    this.#core.backlogs.grew(this);
  }

  reset(): void {
    this.transaction = undefined;
    this.server.watches.clear(this);
    this.setTracking(undefined);
    this.setLockInterest(NO_INTEREST);
    this.#unsubscribeAll();
    this.monitoring = false;
    this.name = '';
    this.protocol = 2;
    this.db = this.home ?? 0;
    this.replyMode = 'on';
    this.user = DEFAULT_NAME;
    this.principal = ANONYMOUS;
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
    this.server.watches.clear(this);
    this.#unsubscribeAll();
    this.#lease.end();
    this.#core.forget(this, this.#blocking);
  }
}
