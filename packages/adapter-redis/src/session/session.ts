import type { Consumer } from '@lockstep/listener';
import { countRefusal } from '@lockstep/listener';
import {
  type ByteString,
  countLate,
  LIMITS,
  noteProgress,
  type Principal,
  type Timer,
} from '@lockstep/model';
import type { Estimate, Flow } from '@lockstep/replica';
import { type Tenant, tenantOf } from '@lockstep/tenants';
import { describeClient } from '../commands/client.ts';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import type { DeniedContext } from '../local/denied-log.ts';
import { type LockInterest, NO_INTEREST } from '../local/locks/news.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import type { TrackingMode } from '../local/tracking.ts';
import { monitorsOfProcess } from '../scripting/monitored.ts';
import type { ClientIdentity, Denial } from '../state/command.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import { RequestParser } from '../wire/codec.ts';
import { isError, type Reply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { PortMode, Wire } from '../wire/wire.ts';
import { Authentication } from './authentication.ts';
import { type Call, LoggedCall } from './call.ts';
import { clientAt, connectionOf } from './connection.ts';
import { Dispatcher } from './dispatcher.ts';
import { Input } from './input.ts';
import { limitOf } from './limit-errors.ts';
import type { Message } from './message-queue.ts';
import { Multi } from './multi.ts';
import { OpenCalls } from './open-calls.ts';
import { Preconditions } from './preconditions.ts';
import { ReadTracking } from './read-tracking.ts';
import { ReplyQueue } from './reply-queue.ts';
import type { RedisServer } from './server.ts';
import { SessionLease } from './session-lease.ts';
import { recordAnswer } from './slow-commands.ts';
import { Subscriptions } from './subscriptions.ts';
import type { Wait } from './wait.ts';

/** The library name goes into the log with every LOCK command. */
const LIBRARY_BYTES_MAX = 64;
/** The last requests of a closed connection are dropped if none starts for this long. */
const LINGER_MS = 5000;

/** A client. `Input` reads its requests, `Dispatcher` starts them, and `OpenCalls` answers them. */
export class Session implements ClientSession, Consumer {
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
  /** This member has closed the connection, and its client had not. */
  wasClosedByMember = false;
  #linger: Timer | undefined;
  readonly #auth: Authentication;
  readonly #tracking: ReadTracking = new ReadTracking(this);
  readonly #preconditions: Preconditions;
  readonly #subscriptions: Subscriptions;
  readonly #lease: SessionLease;
  readonly #parser = new RequestParser();
  readonly #input: Input;
  readonly #calls: OpenCalls;
  readonly #replies: ReplyQueue;
  readonly #core: RedisServer;
  readonly #wire: Wire;
  readonly flow: Flow;
  /** Separate, because `flow` may wait for room in the log. */
  readonly #outputFlow: Flow;

  constructor(core: RedisServer, wire: Wire, id: number) {
    const server = core.context;
    this.server = server;
    this.id = id;
    this.address = wire.address;
    this.localAddress = wire.localAddress;
    this.mode = wire.mode ?? 'standalone';
    this.home = wire.home;
    this.db = wire.home ?? 0;
    this.identity = { id, address: wire.address };
    this.connectedMs = server.clock.monotonicMs();
    this.activeMs = this.connectedMs;
    this.#subscriptions = new Subscriptions(server, this);
    this.#lease = new SessionLease(server, core.memberLease, this);
    this.#core = core;
    this.#auth = new Authentication(this, wire);
    this.#preconditions = new Preconditions(this, core);
    this.#wire = wire;
    const client = core.clients.connect(connectionOf(this, wire.certificateName));
    this.flow = client.newFlow();
    this.#outputFlow = client.newFlow();
    this.#replies = new ReplyQueue(this, wire, core.scheduler, server.statistics, this.#outputFlow);
    const parts = {
      core,
      parser: this.#parser,
      replies: this.#replies,
      auth: this.#auth,
      tracking: this.#tracking,
      preconditions: this.#preconditions,
      lease: this.#lease,
    };
    this.#calls = new OpenCalls(this, parts);
    this.#input = new Input(
      this,
      wire,
      this.#parser,
      this.#replies,
      new Dispatcher(this, this.#calls, parts),
      this.#calls,
      core.requestMemory,
    );
    this.#auth.reset();
    this.#parser.limited = !this.authenticated;
  }

  get pending(): number {
    return this.#replies.length;
  }

  get buffers(): ClientSession['buffers'] {
    return { qbuf: this.#parser.buffered, qbufFree: this.#parser.room, ...this.#replies.buffers };
  }

  /**
   * SESSION locks, places in queues and subscriptions end with the member's incarnation. So does
   * tracking that is redirected.
   */
  get outlivesIncarnation(): boolean {
    if (this.subscribed || this.tracking?.redirect) return false;
    return !this.#lease.wasOpened && !this.wait?.isInQueue;
  }

  get blocked(): boolean {
    return this.#calls.blocking !== undefined;
  }

  /** Takes ownership of the chunk. */
  receive(chunk: Buffer): void {
    if (this.closed) return;
    if (!this.#replies.ending) this.activeMs = this.server.clock.monotonicMs();
    this.flow.client.bytesIn += chunk.length;
    this.#input.receive(chunk);
    if (this.closed || this.#parser.buffered <= LIMITS.connectionBytesInFlightMax) return;
    this.#core.backlogs.progressed(this);
    this.#core.backlogs.grew(this);
  }

  backlogBytes(): number {
    return this.#replies.unsentBytes + this.#parser.buffered;
  }

  cutOff(): void {
    countRefusal('unread-replies', clientAt(this.address));
    this.destroy();
  }

  /** The client has read some of what was written. */
  drained(): void {
    this.#core.backlogs.progressed(this);
    if (!this.closed) this.#replies.pump();
    this.proceed();
  }

  proceed(): void {
    this.#input.proceed();
  }

  maySubmit(kind: string, bytes: number, estimate?: Estimate): boolean {
    return this.#input.maySubmit(kind, bytes, estimate);
  }

  mayRun(kind: string, bytes: number): boolean {
    return this.#input.mayRun(kind, bytes);
  }

  get hasUnstarted(): boolean {
    return this.#input.hasUnstarted;
  }

  get hasSentAll(): boolean {
    return this.#input.hasSentAll;
  }

  get libraryName(): ByteString {
    return this.#libraryName;
  }

  set libraryName(name: ByteString) {
    this.#libraryName = name;
    const { id, address } = this;
    const library = name.slice(0, LIBRARY_BYTES_MAX);
    this.identity = { id, address, ...(name !== '' && { library }) };
  }

  /** The client has half-closed. Pending requests are answered, then the connection ends. */
  receivedAll(): void {
    this.flow.client.hungUp();
    if (!this.hasSentAll) this.#replies.hungUpMs = this.flow.client.input.now()?.earliestMs ?? 0;
    this.#input.hasSentAll = true;
    this.drained();
  }

  /** The socket is gone. As in Redis, the requests that were read from it still run. */
  disconnected(): void {
    this.flow.client.hungUp();
    if (this.closed || this.#linger !== undefined) return;
    if (!this.isSendingParts && (!this.#input.hasUnstarted || this.#replies.ending)) {
      this.close();
      return;
    }
    this.#closeIfStuck();
    this.#replies.discard(() => this.close());
    this.#input.hasSentAll = true;
    this.drained();
  }

  get isSendingParts(): boolean {
    return this.#core.largeCommands.has(this.flow);
  }

  #closeIfStuck(): void {
    const { requests } = this.flow.client;
    this.#linger = this.server.clock.setTimer(LINGER_MS, () => {
      const isServed =
        this.flow.client.requests > requests || this.flow.isThrottled || this.isSendingParts;
      if (isServed && this.server.replica.inContact) this.#closeIfStuck();
      else {
        if (this.#input.hasUnstarted) countLate('withdrawn');
        this.close();
      }
    });
  }

  resume(): void {
    this.#preconditions.isWaiting = false;
    this.drained();
  }

  /** Called when apply of this connection's EXEC reaches a connection command. */
  runLocalStep(results: readonly Reply[]): void {
    this.#calls.queued?.held?.runLocalStep(results);
  }

  // ---- its user ---------------------------------------------------------------------------

  get trusted(): boolean | undefined {
    return this.#wire.isTrusted?.();
  }

  mayLockIn(protocol: string): boolean {
    return this.#wire.mayLockIn?.(protocol) === true;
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

  denied({ reason, object }: Denial, context: DeniedContext, user = this.user): void {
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
    return this.#auth.stillAllows(this.#calls.queued);
  }

  answered(call: Call, reply: Reply): void {
    const error = isError(reply) ? reply.text : undefined;
    recordAnswer(this.server, this, call, error);
    const limit = error !== undefined && limitOf(error, this.server.replica.state);
    if (limit) countRefusal(limit, clientAt(this.address));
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
    noteProgress();
    this.#calls.hasAnnounced = true;
    this.flow.client.watches = this.#subscriptions.size;
    this.#core.announcer.changedClient(this.id);
  }

  killElsewhere(id: number): void {
    this.#calls.hasAnnounced = true;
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
    this.#lease.adopt(this.activeMs);
  }

  // ---- blocked commands -------------------------------------------------------------------

  leaveQueue(withError: boolean): boolean {
    const { wait } = this;
    if (!wait?.isInQueue) return false;
    wait.end(withError ? 'unblock with error' : 'unblock');
    return true;
  }

  get wait(): Wait | undefined {
    return this.#calls.wait;
  }

  // ---- out-of-band messages and closing ---------------------------------------------------

  get isAuthor(): boolean {
    const call = this.#replies.unanswered;
    return call instanceof LoggedCall && this.#core.isApplying(call.sequence);
  }

  deliver(message: Message, ahead = false): void {
    if (this.closed) return;
    // As in newer Redis versions, a command's sender gets the reply before the messages it caused.
    // An invalidation must not overtake the reply that it invalidates.
    this.#replies.message(message, ahead);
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
    if (this.wait?.hasQueued && this.#core.waits.withholds(this.wait.spec)) this.destroy();
    else this.#replies.end();
  }

  /** See pipeline.ts. */
  endAfterLoss(error: Reply): void {
    this.#replies.loss = error;
    this.#endWhenSilent();
    this.#core.largeCommands.fail(this.flow);
  }

  dropUnstarted(): number {
    const count = this.#input.dropUnstarted();
    return this.replyMode === 'off' ? 0 : count;
  }

  /**
   * Makes the client look for another member. A pipeline that is partly in the log first gets the
   * outcome of that part, so that its library resends the rest only if that part was applied.
   */
  turnAway(): void {
    if (this.hasUnstarted || this.#replies.isHeld) this.#endWhenSilent();
    else this.destroy();
  }

  /** Unread input would cause a reset. Lettuce then fails one command, and resends the rest. */
  #endWhenSilent(): void {
    const replies = this.#replies;
    replies.end();
    if (replies.isHeld) return;
    replies.isHeld = true;
    this.#input.dropUntilSilent(() => replies.release());
  }

  destroy(): void {
    if (this.closed) return;
    this.wasClosedByMember = !this.hasSentAll;
    this.#replies.destroy();
    this.close();
  }

  /** Releases everything that the connection held in the cluster. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.#linger?.cancel();
    this.server.pause.waiting.delete(this);
    this.setTracking(undefined);
    this.setLockInterest(NO_INTEREST);
    this.monitoring = false;
    this.server.watches.clear(this.multi);
    this.#lease.end();
    this.#core.forget(this);
    this.#core.requestMemory.hold(this.#input, 0);
    this.wait?.end('abandoned');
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
