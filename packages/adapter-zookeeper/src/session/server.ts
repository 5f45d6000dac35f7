import {
  Backlogs,
  clientOn,
  countRefusal,
  type LimitName,
  TimeSlicer,
  WorkQueue,
} from '@lockstep/listener';
import {
  type LeaseHandle,
  LeaseKind,
  type Revision,
  runWhole,
  type Sliced,
  type Timer,
} from '@lockstep/model';
import type { Clients, EventSink, QuorumLoss } from '@lockstep/replica';
import type { AppliedTransaction, StateView } from '@lockstep/state-machine';
import { gateOf, type TenantGate } from '@lockstep/tenants';
import { Availability } from '../local/availability.ts';
import { ConnectionTokens } from '../local/connection-tokens.ts';
import { Reaper } from '../local/reaper.ts';
import type { ServerSettings } from '../local/settings.ts';
import { Statistics } from '../local/statistics.ts';
import { Watches } from '../local/watches.ts';
import { READ_ACL } from '../state/acl.ts';
import { CONFIG_PATH, configVersion } from '../state/cluster-config.ts';
import { ZOOKEEPER_PROTOCOL, type ZookeeperEvent } from '../state/events.ts';
import { ZOOKEEPER_KEYSPACE } from '../state/tree.ts';
import { EventType } from '../wire/opcodes.ts';
import type { Wire } from '../wire/wire.ts';
import { AbandonedSessions } from './abandoned-sessions.ts';
import { AwaitedLogins } from './awaited-logins.ts';
import { Outage } from './outage.ts';
import type { Output } from './output.ts';
import { Renewals } from './renewals.ts';
import { Session } from './session.ts';

interface CatchingUp {
  readonly zxid: Revision;
  readonly timer: Timer;
  readonly reached: () => void;
}

/** The watches of a closed connection are removed in slices if it had more than this. */
const WATCHES_DROPPED_AT_ONCE_MAX = 1000;
/** As in ZooKeeper, read-only mode waits this long or a tick, so an election does not start it. */
const READ_ONLY_DELAY_MS_MIN = 2000;

/** Answers a four-letter word; undefined when the bytes are not one. */
export type AnswerWord = (
  word: string,
  server: Server,
  argument: Buffer,
  showsAll: boolean,
) => WordAnswer | undefined;

/** Text, or sliced work for an answer that grows with the store. */
export type WordAnswer = string | Sliced<Buffer[]>;

/** What a member's ZooKeeper connections share: attached sessions, watches and pending output. */
export class Server implements EventSink {
  readonly settings: ServerSettings;
  readonly statistics = new Statistics();
  readonly watches = new Watches((type, watchers) =>
    this.statistics.watchCounts[type].add(watchers),
  );
  readonly clients: Clients;
  readonly gate: TenantGate;
  /** A tenant's ACLs may also name its identity `sasl:NAME`. */
  readonly tenantAclSchemes: ReadonlySet<string>;
  /**
   * Sessions whose client gave a wrong secret, or none. An attach renews a session before any
   * login, so a client that keeps reconnecting would otherwise keep its locks for ever.
   */
  readonly barredSessions = new Set<LeaseHandle>();
  readonly awaitedLogins: AwaitedLogins;
  readonly #abandoned: AbandonedSessions;
  readonly renewals: Renewals;
  readonly backlogs: Backlogs;
  readonly quorumLoss: QuorumLoss;
  readonly availability = new Availability();
  readonly outage = new Outage(this);
  readonly startedMs: number;
  /** Set by `stmk`. 306 is ZooKeeper's default. */
  traceMask = 306n;

  readonly #connections = new Set<Session>();
  readonly #byLease = new Map<LeaseHandle, Session>();
  readonly #tokens: ConnectionTokens;
  readonly #perAddress = new Map<string, number>();
  readonly #catchingUp = new Map<Session, CatchingUp>();
  readonly #reaper: Reaper;
  /** Runs long monitoring answers one at a time, which bounds their memory, and long clean-ups. */
  readonly slicer: TimeSlicer;
  readonly #hangUps: WorkQueue;
  readonly #unsubscribe: () => void;
  readonly #answerWord: AnswerWord;
  #configVersion: number;
  #dirty: Output[] | undefined;

  constructor(settings: ServerSettings, answerWord: AnswerWord) {
    this.#answerWord = answerWord;
    this.settings = settings;
    const { replica, clock, tickMs } = settings;
    this.startedMs = clock.monotonicMs();
    this.clients = replica.clients;
    this.quorumLoss = replica.quorumLoss;
    this.gate = gateOf(replica, clock);
    this.gate.shares.limitConnections(this.settings.connectionsMax || Infinity, ZOOKEEPER_PROTOCOL);
    this.tenantAclSchemes = new Set([...settings.aclSchemes, 'sasl']);
    this.#tokens = new ConnectionTokens(settings.connectionThrottle, clock);
    this.renewals = new Renewals(replica, clock, Math.max(10, tickMs / 8));
    this.awaitedLogins = new AwaitedLogins(settings);
    this.#abandoned = new AbandonedSessions(settings);
    this.backlogs = new Backlogs(clock);
    this.#reaper = new Reaper(replica, clock, settings.reapIntervalMs);
    this.slicer = new TimeSlicer(settings);
    this.#hangUps = new WorkQueue(settings);
    this.#configVersion = configVersion(replica.state);
    this.#unsubscribe = replica.subscribe(this);
    this.#recordAvailability();
  }

  get state(): StateView {
    return this.settings.replica.state;
  }

  /** The zxid in replies: the last revision that changed the tree or a session. */
  get zxid(): Revision {
    return this.state.lastRevision(ZOOKEEPER_KEYSPACE, LeaseKind.ZooKeeper);
  }

  /** At the limit on outstanding requests, only connections that have none are read. */
  get isCrowded(): boolean {
    return this.statistics.outstanding >= this.settings.outstandingMax;
  }

  get isThrottling(): boolean {
    return this.#tokens.isEmpty();
  }

  get idle(): boolean {
    return this.watches.isEmpty;
  }

  get connections(): ReadonlySet<Session> {
    return this.#connections;
  }

  /**
   * Returns undefined above a connection limit. The caller then closes the socket without a reply.
   */
  accept(wire: Wire): Session | undefined {
    const limit = this.#limitReachedBy(wire);
    if (limit !== undefined) {
      this.statistics.connectionsRejected++;
      countRefusal(limit, clientOn('zookeeper', wire.address));
      return undefined;
    }
    this.#perAddress.set(wire.address, (this.#perAddress.get(wire.address) ?? 0) + 1);
    if (wire.isSecure !== true) this.statistics.connectedInClear(wire.address);
    const session = new Session(this, wire);
    this.#connections.add(session);
    return session;
  }

  #limitReachedBy({ address }: Wire): LimitName | undefined {
    const { connectionsPerAddressMax, connectionsMax } = this.settings;
    const present = this.#perAddress.get(address) ?? 0;
    if (connectionsPerAddressMax > 0 && present >= connectionsPerAddressMax) {
      return 'zookeeper-connections-per-address';
    }
    const isFull = connectionsMax > 0 && this.#connections.size >= connectionsMax;
    if (isFull && !this.gate.shares.makeRoom(ZOOKEEPER_PROTOCOL))
      return 'zookeeper-max-connections';
    return this.#tokens.take() ? undefined : 'zookeeper-connection-throttle';
  }

  /** The attach event has already closed any older connection of this session. */
  register(session: Session): void {
    this.#byLease.set(session.lease, session);
  }

  forget(session: Session): void {
    if (!this.#connections.delete(session)) return;
    this.statistics.connectionsDropped++;
    this.statistics.requestsOrphaned += session.queue.count;
    this.statistics.repliesOrphaned += session.queue.startedCount();
    const { address } = session.wire;
    const left = (this.#perAddress.get(address) ?? 1) - 1;
    if (left === 0) this.#perAddress.delete(address);
    else this.#perAddress.set(address, left);
    if (this.#byLease.get(session.lease) === session) this.#byLease.delete(session.lease);
    this.#catchingUp.get(session)?.timer.cancel();
    this.#catchingUp.delete(session);
    if (this.watches.bytesOf(session) > 0) this.statistics.deadWatchers++;
    const drop = this.watches.dropWatcher(session);
    if (session.client.watches <= WATCHES_DROPPED_AT_ONCE_MAX) runWhole(drop);
    else this.slicer.run(drop, () => {});
    this.awaitedLogins.closed(session);
    this.#abandoned.add(session.client, session.lease, session.epoch);
    this.backlogs.forget(session.output);
  }

  /**
   * Destroys sockets in slices. A long loss of the majority closes all connections, and ten
   * thousand of them take about a second.
   */
  hangUp(wire: Wire): void {
    this.#hangUps.run(() => wire.destroy());
  }

  drain(): void {
    for (const session of [...this.#connections]) session.drain();
  }

  close(): void {
    this.#unsubscribe();
    this.#reaper.stop();
    this.outage.stop();
    this.#closeAll();
    this.renewals.stop();
  }

  #closeAll(): void {
    for (const session of this.#connections) session.close();
  }

  /** Closes a connection after the current callback. */
  closeSoon(session: Session): void {
    this.settings.scheduler.post(() => session.close());
  }

  /** Calls the output's `send` after the current callback. */
  markDirty(output: Output): void {
    if (this.#dirty !== undefined) this.#dirty.push(output);
    else {
      this.#dirty = [output];
      this.settings.scheduler.post(this.#sendDirty);
    }
  }

  readonly #sendDirty = (): void => {
    const dirty = this.#dirty!;
    this.#dirty = undefined;
    for (let at = 0; at < dirty.length; at++) dirty[at]!.send();
  };

  /**
   * Calls back once this member is in service and has applied the client's last zxid. After an
   * election timeout it closes the connection instead, and the client tries another member.
   */
  whenCaughtUp(zxid: Revision, session: Session, reached: () => void): void {
    // A ZooKeeper server that starts also closes at once, so that the client tries the next.
    if (this.settings.startGate?.isOpen === false) {
      session.close();
      return;
    }
    if (this.inService && zxid <= this.zxid) {
      reached();
      return;
    }
    const { clock, electionTimeoutMs, replica } = this.settings;
    replica.attend();
    const timer = clock.setTimer(electionTimeoutMs, () => session.close());
    this.#catchingUp.set(session, { zxid, timer, reached });
  }

  /** The member has joined the cluster and is in contact with a majority. */
  get inService(): boolean {
    const { replica } = this.settings;
    return replica.inContact && replica.joined;
  }

  /** The member has lost the majority, but serves clients that allow read-only mode. */
  get isReadOnly(): boolean {
    const { readOnlyMode, replica, tickMs } = this.settings;
    if (!readOnlyMode || !replica.joined) return false;
    return this.quorumLoss.ms >= Math.max(READ_ONLY_DELAY_MS_MIN, tickMs);
  }

  /** Like `beginWord`, but runs sliced work to completion. */
  answerWord(word: string, argument: Buffer = Buffer.alloc(0)): string | undefined {
    const answer = this.beginWord(word, argument);
    return typeof answer === 'object' ? Buffer.concat(runWhole(answer)).toString('latin1') : answer;
  }

  /** Without `showsAll`, no answer names a path, a session or a client. */
  beginWord(
    word: string,
    argument: Buffer,
    showsAll = !this.gate.requiresLogin,
  ): WordAnswer | undefined {
    return this.#answerWord(word, this, argument, showsAll);
  }

  transaction({ events }: AppliedTransaction): void {
    for (const event of events) {
      if (event.kind === 'adapter' && event.protocol === ZOOKEEPER_PROTOCOL)
        this.#receive(event.payload as ZookeeperEvent);
      else if (event.kind === 'lease-ended' && event.lease.kind === LeaseKind.ZooKeeper) {
        if (event.cause === 'expired') this.statistics.sessionsExpired++;
        this.barredSessions.delete(event.lease.handle);
        this.#byLease.get(event.lease.handle)?.ended();
      }
    }
    if (this.#catchingUp.size > 0) this.settings.scheduler.post(() => this.#wakeCaughtUp());
  }

  #receive(payload: ZookeeperEvent): void {
    if (payload.kind === 'node') {
      this.watches.fire(payload);
      return;
    }
    if (this.availability.leadsSinceMs !== undefined) this.statistics.revalidationsLed++;
    const stale = this.#byLease.get(payload.lease);
    if (stale !== undefined && stale.epoch < payload.epoch) stale.close();
  }

  #wakeCaughtUp(): void {
    if (!this.inService) return;
    for (const [session, { zxid, timer, reached }] of this.#catchingUp) {
      if (zxid > this.zxid) continue;
      timer.cancel();
      this.#catchingUp.delete(session);
      reached();
    }
  }

  /** Events were skipped: clients reconnect and set their watches again, which catches them up. */
  skipped(): void {
    this.barredSessions.clear();
    this.#closeAll();
  }

  /** Once the majority is back, closes read-only connections so that they get real sessions. */
  changed(): void {
    this.#recordAvailability();
    if (this.outage.isOn) return;
    for (const session of this.#connections) {
      if (session.isOpen && session.readOnly) session.close();
    }
    this.#wakeCaughtUp();
    this.#fireConfigWatches();
  }

  #recordAvailability(): void {
    const { replica, clock } = this.settings;
    const { leader, role } = replica.status();
    const view = { hasLeader: leader !== 0, leads: role === 'leader', inService: this.inService };
    this.availability.look(view, clock.monotonicMs(), this.quorumLoss.lastMs);
  }

  /** Fires the watches on `/zookeeper/config` if the membership has changed. */
  #fireConfigWatches(): void {
    const version = configVersion(this.state);
    if (version === this.#configVersion) return;
    this.#configVersion = version;
    const [type, acl] = [EventType.DataChanged, READ_ACL];
    // The event belongs to no ZooKeeper transaction, so it has no zxid.
    const event = { kind: 'node', type, path: CONFIG_PATH, zxid: -1, acl, parentAcl: acl } as const;
    this.watches.fire(event);
  }
}
