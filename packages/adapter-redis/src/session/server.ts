import { type Audit, Backlogs, countRefusal, type IsProtected } from '@lockstep/listener';
import {
  BinaryWriter,
  type ByteString,
  type Clock,
  every,
  type Incarnation,
  type MemberId,
  noteProgress,
  type Random,
  type Scheduler,
  type Sequence,
  type Timer,
} from '@lockstep/model';
import type {
  ClientCounts,
  Clients,
  EventSink,
  LockJournal,
  Replica,
  RequestMeter,
  UnqueuedWaiter,
} from '@lockstep/replica';
import type { AppliedTransaction, StateEvent } from '@lockstep/state-machine';
import { gateOf, tenantsOf } from '@lockstep/tenants';
import { userKeyspace } from '../acl/user-table.ts';
import { commandsAsTyped, commandTable } from '../commands/command-table.ts';
import { ClientPause } from '../local/client-pause.ts';
import type { ServerContext, ServerStatistics, SessionCommand } from '../local/client-session.ts';
import { CommandLog } from '../local/command-log.ts';
import { DeniedLog } from '../local/denied-log.ts';
import { AwaitedLocks } from '../local/locks/awaited.ts';
import { publishFlushed, publishLock } from '../local/locks/channel.ts';
import { LockHistory } from '../local/locks/history-view.ts';
import { LockNews } from '../local/locks/news.ts';
import { choosesMaster, MASTER_TOPIC } from '../local/master-choice.ts';
import { publishMessage, publishNotification } from '../local/messages.ts';
import { showCall } from '../local/monitor.ts';
import { PubSub } from '../local/pubsub.ts';
import { QuorumWatch } from '../local/quorum-watch.ts';
import { MasterNews } from '../local/sentinel-master.ts';
import { initialSettings } from '../local/settings.ts';
import { SlotMap } from '../local/slot-map.ts';
import { TrackingTable } from '../local/tracking.ts';
import { WatchTable } from '../local/watch-registry.ts';
import { encodeEndConnection } from '../procedures/encoding.ts';
import type { ExecutionOptions } from '../procedures/execution.ts';
import { newRequestBudget } from '../procedures/request-budget.ts';
import { databaseOf } from '../state/keyspaces.ts';
import { type CalledEvent, REDIS_PROTOCOL, type RedisEvent } from '../state/notification.ts';
import { REDLOCK_WARNING, RedlockDetector } from '../state/redlock.ts';
import { requestMemoryLimits } from '../state/request-limits.ts';
import { subscriptionsOf } from '../state/subscription-table.ts';
import type { Wire } from '../wire/wire.ts';
import { AuditQueue } from './audit-queue.ts';
import { clientAt } from './connection.ts';
import { IdleConnections } from './idle-connections.ts';
import { KeyMisses } from './key-miss.ts';
import { LargeCommands } from './large-commands.ts';
import { Outage } from './outage.ts';
import type { ReadTimes } from './read-queue.ts';
import { RequestMemory } from './request-memory.ts';
import { Session } from './session.ts';
import { MemberLease } from './session-lease.ts';
import { SubscriptionAnnouncer } from './subscription-announcer.ts';
import { WaitTable } from './wait-table.ts';

export interface RedisServerSettings {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly password: ServerContext['password'];
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  readonly journal?: LockJournal | undefined;
  readonly port: number;
  /** Default: `mymaster`. */
  readonly sentinelName?: ByteString;
  readonly sentinelNoAuth?: boolean | undefined;
  readonly protectedMode?: boolean | undefined;
  readonly masterPort?: ServerContext['masterPort'];
  readonly hasMixedTls?: ServerContext['hasMixedTls'];
  readonly clientsMax: number;
  /** Receives the redis.log output of scripts that this member's clients run. */
  readonly log: (level: number, text: string) => void;
}

const BEAT_MS = 100;
const REFRESH_MS = 5_000;
/** Levels of redis.log. */
const NOTICE = 2;
const WARNING = 3;

const WORKER_GRACE_MS = 400;

/** The Redis server without its sockets: sessions, subscriptions, watches and waits. */
export class RedisServer implements EventSink {
  readonly context: ServerContext;
  readonly scheduler: Scheduler;
  readonly encoder = new BinaryWriter(16_384);
  readonly clients: Clients;
  readonly awaited = new AwaitedLocks();
  readonly waits: WaitTable;
  readonly audits: AuditQueue;
  readonly outage: Outage;
  readonly #idle = new IdleConnections();
  readonly memberLease: MemberLease;
  readonly backlogs: Backlogs;
  readonly largeCommands: LargeCommands;
  readonly requestMemory: RequestMemory;
  readonly announcer: SubscriptionAnnouncer;
  /** Commands without subcommands or wrapping, by their lower-case and upper-case names. */
  readonly simple: ReadonlyMap<string, SessionCommand> = simpleCommands();
  readonly #options: RedisServerSettings;
  readonly #sessions = new Map<number, Session>();
  readonly #watches = new WatchTable();
  readonly #pubsub: PubSub;
  readonly #tracking = new TrackingTable(this.#sessions);
  readonly #unsubscribe: () => void;
  readonly #called = (event: CalledEvent) => showCall(this.context, event);
  #incarnation: Incarnation;
  #applying: Sequence = 0;
  /** The session that sent the command being applied. Looked up on first use. */
  #author: Session | undefined;
  /**
   * The last flush of each database in the current transaction. Only that one is reported: a script
   * may flush thousands of times, and each report visits every lock subscriber.
   */
  #clears: ReadonlyMap<unknown, StateEvent> | undefined;
  /** Sessions are rechecked once per transaction, which may delete thousands of users. */
  #usersSeen: AppliedTransaction | undefined;
  #lastConnection = 0;
  #refresh: Timer | undefined;
  #beat: Timer | undefined;
  #grace: Timer | undefined;

  constructor(options: RedisServerSettings) {
    this.#options = options;
    const { replica, clock, random, password, port, sentinelName = 'mymaster' } = options;
    this.scheduler = options.scheduler;
    this.#incarnation = replica.incarnation;
    this.clients = replica.clients;
    this.waits = new WaitTable(replica);
    this.audits = new AuditQueue(options.audit, options.scheduler);
    this.backlogs = new Backlogs(clock);
    this.largeCommands = LargeCommands.of(replica, clock);
    this.requestMemory = new RequestMemory(clock, () => requestMemoryLimits(replica.state));
    this.#pubsub = new PubSub(replica.member, () => subscriptionsOf(replica.state));
    const settings = initialSettings(port)
      .set('maxclients', String(options.clientsMax))
      .set('protected-mode', options.protectedMode ? 'yes' : 'no');
    const statistics: ServerStatistics = {
      connections: 0,
      rejectedConnections: 0,
      commands: 0,
      errors: 0,
      commandsPerSecond: 0,
      expiredKeys: 0,
      hits: 0,
      misses: 0,
      bytesIn: 0,
      bytesOut: 0,
    };
    this.context = {
      replica,
      clock,
      gate: gateOf(replica, clock),
      password,
      isProtected: options.isProtected,
      meter: options.meter,
      port,
      sentinelName,
      sentinelNoAuth: options.sentinelNoAuth,
      masterPort: options.masterPort,
      hasMixedTls: options.hasMixedTls,
      masterNews: new MasterNews((text) => options.log(NOTICE, text)),
      slotMap: new SlotMap(),
      quorum: new QuorumWatch(replica, clock),
      startedMs: clock.monotonicMs(),
      runId: randomHex(random, 20),
      sessions: this.#sessions,
      pubsub: this.#pubsub,
      watches: this.#watches,
      tracking: this.#tracking,
      settings,
      statistics,
      keyMisses: new KeyMisses(replica),
      pause: new ClientPause(clock),
      monitors: new Set(),
      log: new CommandLog(settings),
      lockNews: new LockNews(clock),
      lockHistory: new LockHistory(commandTable, options.journal),
      denied: new DeniedLog(),
      randomHex: (bytes) => randomHex(random, bytes),
      redlock: new RedlockDetector(),
      endConnection: (connection) => {
        replica.submit(encodeEndConnection(connection));
      },
    };
    this.context.gate.shares.limitConnections(options.clientsMax, REDIS_PROTOCOL);
    this.announcer = new SubscriptionAnnouncer(this.context, this.scheduler);
    this.#pubsub.changed = (...count) => this.announcer.changedCount(...count);
    this.outage = new Outage(this.context, this.#sessions);
    this.memberLease = new MemberLease(this.context);
    this.#startBeats();
    this.#unsubscribe = replica.subscribe(this);
    this.#refreshLater();
  }

  /** Returns undefined at the connection limit. */
  accept(wire: Wire): Session | undefined {
    const { statistics, gate } = this.context;
    statistics.connections++;
    if (this.#sessions.size >= this.#options.clientsMax && !gate.shares.makeRoom(REDIS_PROTOCOL)) {
      statistics.rejectedConnections++;
      countRefusal('redis-max-clients', clientAt(wire.address));
      return undefined;
    }
    const session = new Session(this, wire, this.#nextId());
    this.#sessions.set(session.id, session);
    if (choosesMaster(this.context)) this.context.masterNews.changed(this.context);
    return session;
  }

  counts(): ClientCounts {
    return { connections: this.#sessions.size, watches: this.#pubsub.subscriptionsHere };
  }

  unqueuedWaiters(): Iterable<UnqueuedWaiter> {
    const { replica, clock } = this.context;
    return this.awaited.waiters(this.#pubsub, replica.state, clock.monotonicMs());
  }

  awaitedLocks(): Iterable<ByteString> {
    return this.awaited.keys(this.#pubsub, this.context.replica.state);
  }

  /** Ids increase within an incarnation, and differ between members and incarnations. */
  #nextId(): number {
    const { member, incarnation } = this.context.replica;
    this.#lastConnection++;
    return (member % 512) * 2 ** 44 + (incarnation % 4096) * 2 ** 32 + this.#lastConnection;
  }

  /** Options for a read that runs after a read index, outside the log. */
  readOptions(session: Session, db: number, times: ReadTimes): ExecutionOptions {
    return {
      reader: this.context.replica.state,
      time: times.clusterMs,
      wall: times.wallMs,
      db,
      principal: session.principal,
      client: session.identity,
      seed: this.#options.random.u32(),
      called: this.#called,
      budget: newRequestBudget(this.context.replica.state),
    };
  }

  forget(session: Session): void {
    this.#sessions.delete(session.id);
    this.context.statistics.bytesIn += session.flow.client.bytesIn;
    this.context.statistics.bytesOut += session.flow.client.bytesOut;
    this.backlogs.forget(session);
    this.largeCommands.forget(session.flow);
  }

  /** True while the events of this member's command `sequence` are being dispatched. */
  isApplying(sequence: Sequence): boolean {
    return this.#applying !== 0 && this.#applying === sequence;
  }

  /** A worker records its job over a second connection, so that one must outlast the wait. */
  drain(): void {
    const end = (): void => {
      this.#grace = undefined;
      for (const session of [...this.#sessions.values()]) session.end();
    };
    this.waits.stopTakingJobs(() => {
      if (this.waits.hasWorkers) this.#grace ??= this.context.clock.setTimer(WORKER_GRACE_MS, end);
      else end();
    });
  }

  get isInGrace(): boolean {
    return this.#grace !== undefined;
  }

  /** Makes the Sentinel ports name another master. */
  markStopping(): void {
    this.context.masterNews.choice.isStopping = true;
    this.context.masterNews.changed(this.context);
  }

  close(): void {
    this.announcer.close();
    this.#refresh?.cancel();
    this.#beat?.cancel();
    this.#grace?.cancel();
    for (const session of [...this.#sessions.values()]) session.destroy();
    this.context.pause.end();
    this.#unsubscribe();
  }

  // ---- the event stream -------------------------------------------------------------------

  get idle(): boolean {
    if (this.waits.size > 0 || this.#pubsub.subscriptionsHere > 0) return false;
    return (
      this.#tracking.isEmpty && this.context.lockNews.isEmpty && this.context.monitors.size === 0
    );
  }

  transaction(transaction: AppliedTransaction): void {
    const { events } = transaction;
    if (events.length === 0) return;
    const own = transaction.origin === this.context.replica.member;
    this.#applying = own ? transaction.sequence : 0;
    this.#pubsub.renew();
    for (const event of events) this.#event(event, transaction);
    this.#tracking.flush();
    this.#author = undefined;
    this.#clears = undefined;
    this.#applying = 0;
  }

  #event(event: StateEvent, transaction: AppliedTransaction): void {
    noteProgress();
    switch (event.kind) {
      case 'change': {
        if (event.keyspace === userKeyspace && this.#usersSeen !== transaction) {
          this.#usersSeen = transaction;
          this.#usersChanged();
        }
        const db = databaseOf.get(event.keyspace);
        if (db === undefined) return;
        const { lockHistory, lockNews, replica, statistics } = this.context;
        // A deletion that no client's command caused is an expiry.
        if (event.record === undefined && transaction.origin === 0) statistics.expiredKeys++;
        lockHistory.changed(db, event, transaction, replica.state);
        if (this.#pubsub.hearsOfLocks) publishLock(this.#pubsub, db, event, replica.state);
        if (!lockNews.isEmpty) lockNews.changed(db, event, transaction, replica.state);
        if (!this.#watches.isEmpty) this.#watches.changed(db, event.key);
        if (!this.#tracking.isEmpty) this.#tracking.changed(event.key, db);
        return;
      }
      case 'clear': {
        const db = databaseOf.get(event.keyspace);
        if (db === undefined) return;
        this.#clears ??= lastClears(transaction);
        if (this.#clears.get(event.keyspace) !== event) return;
        publishFlushed(this.#pubsub, db);
        this.context.lockNews.cleared(db);
        this.context.lockHistory.cleared(db, transaction.wall, this.context.replica.state);
        if (tenantsOf(this.context.replica.state).ownerOfDatabase(db)) this.#tracking.cleared(db);
        else this.#tracking.changedAll();
        return;
      }
      case 'waiter':
        this.waits.ended(event);
        return;
      case 'adapter':
        if (event.protocol === REDIS_PROTOCOL)
          this.#adapterEvent(event.payload as RedisEvent, transaction.origin);
        return;
      default:
        return;
    }
  }

  #adapterEvent(event: RedisEvent, origin: MemberId): void {
    const own = origin === this.context.replica.member;
    switch (event.kind) {
      case 'message':
        publishMessage(this.#pubsub, event);
        return;
      case 'notification':
        publishNotification(this.#pubsub, event);
        return;
      case 'read': {
        const session = own ? this.#sessions.get(event.connection) : undefined;
        if (session !== undefined) this.#tracking.remember(session, event.keys);
        return;
      }
      case 'turn':
        this.#sessions.get(event.connection)?.runLocalStep(event.results);
        return;
      case 'kill':
        this.#sessions.get(event.connection)?.destroy();
        return;
      case 'called':
        this.#called(event);
        return;
      case 'flushed':
        this.#tracking.changedAll();
        return;
      case 'audit':
        if (own) this.audits.add(event, this.#applying);
        return;
      case 'script-log':
        if (own) this.#options.log(event.level, event.text);
        return;
      case 'denied': {
        if (!own) return;
        // Cached: a script may be denied many times, and there may be thousands of sessions.
        if (this.#author?.isAuthor !== true) {
          this.#author = [...this.#sessions.values()].find((session) => session.isAuthor);
        }
        this.#author?.denied(event.refusal, 'lua');
        return;
      }
      case 'refused-owner': {
        const { clock, redlock } = this.context;
        const isRedlock = redlock.refused(event, origin, clock.monotonicMs());
        // Warn only once, and only on the member that received the request.
        if (isRedlock && own && redlock.seen === 1) this.#options.log(WARNING, REDLOCK_WARNING);
        return;
      }
    }
  }

  /** As in Redis, closes connections whose user is deleted or may no longer subscribe or wait. */
  #usersChanged(): void {
    for (const session of [...this.#sessions.values()]) {
      if (session.isWithinRights) continue;
      if (session.isAuthor) session.end();
      else session.destroy();
    }
  }

  /** A snapshot was installed: messages were missed, and waits may have ended unnoticed. */
  skipped(): void {
    this.#watches.changedAll();
    this.#tracking.changedAll();
    this.#tracking.flush();
    this.waits.skipped();
    const lost = this.#pubsub.subscribers();
    for (const session of [...this.#sessions.values()]) {
      if (session.blocked || lost.has(session)) session.destroy();
    }
    this.#usersChanged();
  }

  /** A new incarnation closes the connections that have lost something with the old one. */
  changed(): void {
    this.context.masterNews.changed(this.context);
    this.context.slotMap.changed(this.context);
    const { incarnation } = this.context.replica;
    if (incarnation === this.#incarnation) return;
    this.#incarnation = incarnation;
    const ended = [...this.#sessions.values()].filter((session) => !session.outlivesIncarnation);
    // A cache learns that its tracking has ended when the target of its invalidations closes.
    const targets = ended.map(({ tracking }) => this.#sessions.get(tracking?.redirect ?? 0));
    for (const session of new Set([...ended, ...targets])) session?.destroy();
  }

  gossip(from: MemberId, protocol: string, payload: Uint8Array): void {
    if (protocol === MASTER_TOPIC) {
      this.context.masterNews.choice.received(this.context, from, payload);
      this.context.masterNews.changed(this.context);
    }
  }

  #startBeats(): void {
    const { clock } = this.context;
    this.#beat = every(clock, BEAT_MS, () => {
      this.announcer.tick(clock.monotonicMs());
      this.outage.beat();
      if (choosesMaster(this.context)) this.context.masterNews.changed(this.context, BEAT_MS);
      this.#idle.sweep(this.context);
    });
  }

  #refreshLater(): void {
    const { statistics } = this.context;
    const { commands } = statistics;
    this.#refresh = this.context.clock.setTimer(REFRESH_MS, () => {
      const recent = Math.max(0, statistics.commands - commands);
      statistics.commandsPerSecond = Math.round((1000 * recent) / REFRESH_MS);
      this.awaited.age();
      this.#refreshLater();
    });
  }
}

function lastClears({ events }: AppliedTransaction): ReadonlyMap<unknown, StateEvent> {
  const last = new Map<unknown, StateEvent>();
  for (const event of events) if (event.kind === 'clear') last.set(event.keyspace, event);
  return last;
}

function simpleCommands(): ReadonlyMap<string, SessionCommand> {
  return new Map(
    [...commandsAsTyped].filter(
      ([, spec]) => spec.subcommands === undefined && spec.wraps === undefined,
    ),
  );
}

function randomHex(random: Random, count: number): ByteString {
  const bytes = new Uint8Array(count);
  random.fill(bytes);
  return Buffer.from(bytes).toString('hex');
}
