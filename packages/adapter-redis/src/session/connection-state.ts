import { ANONYMOUS, type ByteString, type Principal, type Timer } from '@lockstep/model';
import type { Refusal } from '../acl/access.ts';
import { READ } from '../acl/key-access.ts';
import { DEFAULT_NAME, DEFAULT_PRINCIPAL, principalOf, usersOf } from '../acl/user-table.ts';
import { describeClient } from '../commands/client.ts';
import { commandTable, resolveCommand } from '../commands/command-table.ts';
import type { DeniedContext } from '../local/denied-log.ts';
import type { Door, DoorSession, OpenTransaction } from '../local/door-session.ts';
import type { Face } from '../local/face.ts';
import { type LockInterest, NO_INTEREST } from '../local/lock-news.ts';
import { logIn } from '../local/login.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import { remembersReads, type TrackingMode } from '../local/tracking.ts';
import { catchUp } from '../local/watch-registry.ts';
import type { ExecutionOptions } from '../procedures/execution.ts';
import { declaredReads, TRACKED_LEVEL, TrackedExecution } from '../procedures/tracked-execution.ts';
import type { ClientIdentity, CommandSpec } from '../state/command.ts';
import { connectionLease, sessionLockTtl } from '../state/lock-session.ts';
import { monitorsOfProcess } from '../state/monitored.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request } from '../wire/codec.ts';
import { Matcher } from '../wire/glob.ts';
import { isError, type PushReply, type Reply, type StatusReply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { Wire } from '../wire/wire.ts';
import type { LoggedSlot, Slot } from './slot.ts';
import { recordAnswer } from './slow-commands.ts';

/** Renewals per lifetime of the lease of SESSION locks. */
const RENEWALS_PER_TTL = 3;

/** Members of the first release would not find what stands behind a library's name. */
const LIBRARY_LEVEL = 2;
/** It goes into the log with every LOCK. */
const LIBRARY_BYTES_MAX = 64;

/** What a connection has chosen and holds; the session adds the flow of requests. */
export abstract class ConnectionState {
  readonly id: number;
  readonly address: ByteString;
  readonly localAddress: ByteString;
  readonly face: Face;
  readonly home: number | undefined;
  readonly door: Door;
  identity: ClientIdentity;
  readonly connectedMs: number;
  protocol: Protocol = 2;
  db: number;
  name: ByteString = '';
  #libraryName: ByteString = '';
  libraryVersion: ByteString = '';
  user: ByteString = DEFAULT_NAME;
  /** Nobody in particular until a login, or until a command shows that none is needed. */
  principal: Principal = ANONYMOUS;
  replyMode: DoorSession['replyMode'] = 'on';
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
  /** Nothing starts until `resume`. */
  protected postponed = false;
  /** Its client has closed its half of the connection. */
  protected hasSentAll = false;
  readonly #names: Record<SubscriptionKind, Set<ByteString>> = {
    channel: new Set(),
    pattern: new Set(),
    shard: new Set(),
  };
  #renewal: Timer | undefined;
  /** The log tells what its scripts and transactions read. */
  #isToldReads = false;

  constructor(door: Door, wire: Wire, id: number) {
    this.door = door;
    this.id = id;
    this.address = wire.address;
    this.localAddress = wire.localAddress;
    this.face = wire.face ?? 'standalone';
    this.home = wire.home;
    this.db = wire.home ?? 0;
    this.identity = { id, address: wire.address };
    this.connectedMs = door.clock.monotonicMs();
    this.activeMs = this.connectedMs;
  }

  abstract deliver(message: PushReply | StatusReply, ahead?: boolean): void;
  abstract destroy(): void;
  abstract leaveQueue(withError: boolean): boolean;
  abstract end(): void;
  abstract drained(): void;
  abstract readonly buffers: DoorSession['buffers'];
  abstract readonly pending: number;
  abstract readonly blocked: boolean;
  /** The command that it waits in a queue with. */
  protected abstract readonly waiting: LoggedSlot | undefined;
  abstract readonly isAuthor: boolean;

  get libraryName(): ByteString {
    return this.#libraryName;
  }

  set libraryName(name: ByteString) {
    this.#libraryName = name;
    const { id, address, door } = this;
    const isKnown = name !== '' && door.replica.state.featureLevel >= LIBRARY_LEVEL;
    const library = name.slice(0, LIBRARY_BYTES_MAX);
    this.identity = { id, address, ...(isKnown && { library }) };
  }

  // ---- what a command waits for before it starts -------------------------------------------

  /** True when the command must not start yet; it is tried again at `resume`. */
  protected postpones(spec: CommandSpec, request: Request): boolean {
    const ending = spec.name === 'exec' ? this.transaction : undefined;
    const { pause, replica } = this.door;
    if (
      pause.isOn &&
      pause.stops(replica.state, ending?.held ?? [{ spec, argv: request.argv() }])
    ) {
      this.postponed = true;
      pause.waiting.add(this);
    } else if (ending !== undefined) this.#catchUp(ending);
    return this.postponed;
  }

  #catchUp(transaction: OpenTransaction): void {
    if (transaction.posted || transaction.failed || this.dirty || this.pending > 0) return;
    const absent = this.watched.filter((one) => one.revision === 0 && one.token === undefined);
    if (absent.length === 0) return;
    this.postponed = true;
    catchUp(this.door.replica, this, absent, (posted) => {
      if (posted === undefined) this.dirty = true;
      else transaction.posted = posted;
      this.resume();
    });
  }

  /** What has come is still done and answered, then the connection ends. */
  receivedAll(): void {
    this.hasSentAll = true;
    this.drained();
  }

  resume(): void {
    this.postponed = false;
    this.drained();
  }

  /** Its EXEC has come to a command of the connection itself. */
  takeTurn(results: readonly Reply[]): void {
    this.waiting?.held?.takeTurn(results);
  }

  // ---- its user ---------------------------------------------------------------------------

  get authenticated(): boolean {
    if (this.principal !== ANONYMOUS) return true;
    return this.door.password === '' && usersOf(this.door.replica.state).isOpen;
  }

  authenticate(name: ByteString, password: ByteString): boolean {
    const principal = logIn(this.door, name, password);
    if (principal === undefined) return false;
    this.user = name;
    this.principal = principal;
    return true;
  }

  /** As in Redis: whoever was let in without a password stays when one is set later. */
  protected letIn(): void {
    if (this.principal === ANONYMOUS && this.authenticated) this.principal = DEFAULT_PRINCIPAL;
  }

  denied({ reason, object }: Refusal, context: DeniedContext, user = this.user): void {
    const { denied, clock } = this.door;
    denied.add(
      { reason, object, context, user, client: describeClient(this) },
      clock.monotonicMs(),
    );
  }

  mayRead(key: ByteString): boolean {
    const access = usersOf(this.door.replica.state).accessOf(this.principal);
    return access?.allowsKey(key, READ, this.door.pubsub.matching.of(this)) ?? true;
  }

  mayHear(kind: SubscriptionKind, name: ByteString, matcher = new Matcher()): boolean {
    const access = usersOf(this.door.replica.state).accessOf(this.principal);
    return access === undefined || access.allowsChannel(name, kind === 'pattern', matcher);
  }

  /** `AUTH [name] password`, `HELLO … AUTH name password …`. */
  protected deniedLogin(argv: readonly ByteString[]): void {
    const object = argv[0]!.toUpperCase();
    const at = object === 'HELLO' ? argv.findIndex((word) => /^auth$/i.test(word)) + 1 : 1;
    const name = object === 'AUTH' && argv.length === 2 ? DEFAULT_NAME : argv[at]!;
    this.denied({ reason: 'auth', object }, 'toplevel', name);
  }

  /** False when its user is no more, or may not have what it listens to or waits for. */
  get isWithinRights(): boolean {
    const { state } = this.door.replica;
    const users = usersOf(state);
    if (this.principal !== ANONYMOUS && principalOf(state, this.user) !== this.principal) {
      return false;
    }
    const access = users.accessOf(this.principal);
    if (access === undefined) return true;
    const matcher = new Matcher();
    const mayHear = (kind: SubscriptionKind) =>
      this.subscriptions(kind).every((name) => this.mayHear(kind, name, matcher));
    const { waiting } = this;
    const resolve = (words: readonly ByteString[]) => resolveCommand(words, state.featureLevel);
    const monitor = commandTable.get('monitor')!;
    return (
      (!this.monitoring || access.refuses(monitor, ['monitor'], resolve) === undefined) &&
      (['channel', 'pattern', 'shard'] as const).every(mayHear) &&
      (waiting === undefined ||
        access.refuses(waiting.spec, waiting.argv ?? [], resolve) === undefined)
    );
  }

  /** Operators see how long it took. */
  answered(slot: Slot, reply: Reply): void {
    recordAnswer(this.door, this, slot, isError(reply) ? reply.text : undefined);
  }

  // ---- subscriptions ----------------------------------------------------------------------

  get subscribed(): boolean {
    const { channel, pattern, shard } = this.#names;
    return channel.size + pattern.size + shard.size > 0;
  }

  get listening(): boolean {
    return this.subscribed || this.monitoring || this.tracking !== undefined;
  }

  get monitoring(): boolean {
    return this.door.monitors.has(this);
  }

  set monitoring(on: boolean) {
    for (const monitors of [this.door.monitors, monitorsOfProcess]) {
      if (on) monitors.add(this);
      else monitors.delete(this);
    }
  }

  get counts(): Record<SubscriptionKind, number> {
    const { channel, pattern, shard } = this.#names;
    return { channel: channel.size, pattern: pattern.size, shard: shard.size };
  }

  subscribe(kind: SubscriptionKind, name: ByteString): void {
    this.#names[kind].add(name);
    this.door.pubsub.subscribe(kind, name, this);
  }

  unsubscribe(kind: SubscriptionKind, name: ByteString): void {
    this.#names[kind].delete(name);
    this.door.pubsub.unsubscribe(kind, name, this);
  }

  subscriptions(kind: SubscriptionKind): ByteString[] {
    return [...this.#names[kind]];
  }

  #unsubscribeAll(): void {
    for (const kind of ['channel', 'pattern', 'shard'] as const) {
      for (const name of this.subscriptions(kind)) this.unsubscribe(kind, name);
    }
  }

  // ---- tracking ---------------------------------------------------------------------------

  setTracking(mode: TrackingMode | undefined): void {
    this.tracking = mode;
    this.#isToldReads = this.door.replica.state.featureLevel >= TRACKED_LEVEL;
    if (mode === undefined) this.caching = undefined;
    this.door.tracking.changedMode(this);
  }

  setLockInterest(interest: LockInterest): void {
    this.lockInterest = interest;
    this.door.lockNews.changedInterest(this);
  }

  /** Whether what the command reads is to be remembered. CLIENT CACHING counts once: not for a
   * CLIENT command in between, nor for what MULTI holds. */
  protected takeCaching({ name }: CommandSpec): boolean {
    if (this.tracking === undefined || this.transaction !== undefined) return false;
    if (name.startsWith('client|')) return false;
    const tracked = remembersReads(this);
    this.caching = undefined;
    return tracked;
  }

  /** Who sent a command whose reads are to be remembered. */
  protected get trackedIdentity(): ClientIdentity {
    return this.#isToldReads ? { ...this.identity, tracked: true } : this.identity;
  }

  protected trackedExecution(options: ExecutionOptions): TrackedExecution {
    return new TrackedExecution(options, (keys) => {
      if (!this.closed) this.door.tracking.remember(this, keys);
    });
  }

  /** A command was evaluated: from now on this connection hears when what it read changes. */
  protected rememberLogged({ spec, argv }: LoggedSlot): void {
    if (argv === undefined || this.closed || (this.#isToldReads && spec.identified === true))
      return;
    this.door.tracking.remember(this, declaredReads(this.door.replica.state, spec, argv));
  }

  // ---- the lease of SESSION locks ---------------------------------------------------------

  /** Starts renewing if this connection has a lease now (a LOCK, perhaps inside a script). */
  adoptLease(): void {
    if (this.#renewal !== undefined) return;
    const lease = connectionLease(this.door.replica.state, this.id);
    if (lease === undefined) return;
    if (this.closed) this.door.endConnection(this.id);
    else this.keepLease();
  }

  keepLease(): void {
    const ttlMs = this.door.replica.state.option(sessionLockTtl);
    this.#renewal = this.door.clock.setTimer(ttlMs / RENEWALS_PER_TTL, () => this.#renew());
  }

  #renew(): void {
    const lease = connectionLease(this.door.replica.state, this.id);
    if (this.closed) return;
    // Its locks are lost: a closed connection is how their holder learns of it.
    if (lease === undefined) {
      this.destroy();
      return;
    }
    this.door.replica.renew(lease.handle, {
      renewed: (alive) => {
        if (!alive) this.destroy();
        else if (!this.closed) this.keepLease();
      },
      failed: () => {
        if (!this.closed) this.keepLease();
      },
    });
  }

  // ---- ends -------------------------------------------------------------------------------

  reset(): void {
    this.transaction = undefined;
    this.door.watches.clear(this);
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

  protected markClosed(): void {
    this.closed = true;
    this.door.pause.waiting.delete(this);
    this.setTracking(undefined);
    this.setLockInterest(NO_INTEREST);
    this.monitoring = false;
    this.door.watches.clear(this);
    this.#unsubscribeAll();
    if (this.#renewal === undefined) return;
    this.#renewal.cancel();
    this.door.endConnection(this.id);
  }
}
