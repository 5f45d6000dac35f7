import type { LinkInfo, MemberId } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import type { LogStore } from '@lockstep/storage';
import { Arrivals } from '../arrivals/arrivals.ts';
import type { CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';
import type { Clients } from '../clients/clients.ts';
import type { CreateEngine, Engine } from '../engine.ts';
import type { Consensus, Data, Host, LoopControl, Peers, Requests, Trust } from '../host.ts';
import { ClusterClock } from '../leader/cluster-clock.ts';
import { Gatherer } from '../leader/gatherer.ts';
import { LeaderHealth } from '../leader/leader-health.ts';
import { LeaderTransfers } from '../leader/leader-transfer.ts';
import { LeaderDuties } from '../leader/leadership.ts';
import { RollCall } from '../leader/roll-call.ts';
import { StallMeter } from '../leader/stall-meter.ts';
import { LogAppender } from '../log/log-appender.ts';
import { LogCompaction } from '../log/log-compaction.ts';
import { Contact } from '../membership/contact.ts';
import { IncarnationKeeper } from '../membership/incarnation.ts';
import { memberName } from '../membership/member-names.ts';
import { MembershipKeeper } from '../membership/membership.ts';
import type { ReplicaOptions, Settings } from '../options.ts';
import { HashChecks } from '../recovery/hash-checks.ts';
import { LogRepair } from '../recovery/log-repair.ts';
import { PositionChecks } from '../recovery/position-checks.ts';
import type { Recovered, RecoveryHandlers } from '../recovery/recovery.ts';
import { Scrubber } from '../recovery/scrubber.ts';
import { TermInquiry } from '../recovery/term-inquiry.ts';
import { Applier } from '../requests/applier.ts';
import { AdapterSink } from '../requests/apply-sink.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { IdleMembers } from '../requests/idle-members.ts';
import { type EntryTimes, Proposer } from '../requests/proposer.ts';
import { Reader } from '../requests/reader.ts';
import { RecentChanges } from '../requests/recent-changes.ts';
import { Renewals } from '../requests/renewals.ts';
import { RunQueue } from '../requests/run-queue.ts';
import { Subscribers } from '../requests/subscribers.ts';
import { SnapshotTransfer } from '../snapshot/snapshot-transfer.ts';
import { engineConfigOf } from './engine-config.ts';
import type { Meter } from './meter.ts';
import { PeerOutbox } from './peer-outbox.ts';
import { ProgressWatch } from './progress-watch.ts';

export interface Startup {
  readonly options: ReplicaOptions;
  readonly createEngine: CreateEngine;
  readonly settings: Settings;
  readonly recovered: Recovered;
  readonly handlers: RecoveryHandlers;
}

export interface LoopInputs extends LoopControl {
  logged(): void;
}

/** Builds the parts of a member, connects them, and holds the state that they share. */
export class Parts implements Host, Peers, Consensus, Data, Requests {
  readonly options: ReplicaOptions;
  readonly settings: Settings;
  readonly handlers: RecoveryHandlers;
  readonly engine: Engine;
  readonly log: LogStore;
  readonly contact: Contact;
  readonly clusterClock: ClusterClock;
  readonly forwarder: Forwarder;
  readonly arrivals: Arrivals;
  readonly changes = new RecentChanges();
  readonly renewals: Renewals;
  readonly reader: Reader;
  readonly subscribers = new Subscribers();
  readonly idleMembers = new IdleMembers((name, payload) => this.gossip(name, payload));
  readonly transfers: LeaderTransfers;
  readonly applier: Applier;
  readonly compaction: LogCompaction;
  readonly outbox: PeerOutbox;
  readonly membership: MembershipKeeper;
  readonly snapshots: SnapshotTransfer;
  readonly incarnations: IncarnationKeeper = new IncarnationKeeper(this);
  readonly trust: Trust;
  readonly repair: LogRepair;
  readonly inquiry: TermInquiry;
  readonly scrubber: Scrubber;
  readonly leaderHealth: LeaderHealth;
  readonly positions: PositionChecks;
  readonly progress: ProgressWatch;
  readonly rollCall: RollCall;
  readonly proposer: Proposer;
  readonly appender: LogAppender;
  readonly gatherer: Gatherer;
  readonly duties = new LeaderDuties();
  readonly hashChecks: HashChecks = new HashChecks(this);
  readonly links = new Map<MemberId, LinkInfo>();
  /** Each peer's last handshake. Its vote still counts when its connection has closed. */
  readonly met = new Map<MemberId, LinkInfo>();
  readonly stalls: StallMeter;
  machine: StateMachine;
  writer: CheckpointWriter;
  checkpointLost: boolean;
  meter: Meter | undefined;
  clients: Clients | undefined;
  /** The leader's times as last heard, for the reads that it answers. */
  heardTimes: EntryTimes = { clusterMs: 0, wallMs: 0 };
  readonly #loop: LoopControl;

  constructor(loop: LoopInputs, startup: Startup) {
    const { options, settings, recovered, handlers, createEngine } = startup;
    const { member, electionMs, heartbeatMs } = settings;
    this.#loop = loop;
    this.options = options;
    this.handlers = handlers;
    this.settings = settings;
    this.log = recovered.log;
    this.machine = recovered.machine;
    this.writer = recovered.writer;
    this.checkpointLost = recovered.checkpointLost;
    this.trust = recovered.trust;
    this.contact = new Contact(member, electionMs, settings.tickMs);
    this.clusterClock = new ClusterClock(heartbeatMs);
    this.stalls = new StallMeter(electionMs);
    this.forwarder = new Forwarder(member, options.incarnation, settings.forwardBytesMax);
    this.renewals = new Renewals(member, options.incarnation, settings.renewalIntervalMs);
    this.reader = new Reader(member, options.incarnation);
    this.outbox = new PeerOutbox(options.network, {
      sample: (to, nowMs) => this.contact.sample(to, nowMs, this.quorumLive(nowMs), options.clock),
      dropped: (to) => this.engine.reportUnreachable?.(to),
    });
    this.positions = new PositionChecks(this, recovered.logState, options.random);
    this.progress = new ProgressWatch(settings);
    this.rollCall = new RollCall(this);
    this.membership = new MembershipKeeper(this);
    this.arrivals = new Arrivals(
      options.clock,
      () => this.wake(),
      () => this.machine.appliedIndex,
      () => this.forwarder.pending.submitted,
    );
    this.changes.restart(this.machine.appliedIndex, this.nowMs);
    const queue = new RunQueue({
      changes: this.changes,
      state: () => this.machine,
      clockOffsetMs: (id) => this.contact.clockOffsetMs(id),
      stampedMs: (id, link) => {
        if (id === member) return this.nowMs;
        return this.linkOf(id) === link ? this.contact.stampedMs(id) : undefined;
      },
    });
    this.proposer = new Proposer(member, queue, () => this.gatherer.reachability.unreachable());
    this.gatherer = new Gatherer(this);
    this.engine = createEngine(engineConfigOf(this));
    this.transfers = new LeaderTransfers(
      this.engine,
      member,
      (id) => this.isLinked(id) && this.contact.heardWithin(id, 3 * heartbeatMs, this.nowMs),
    );
    // An installed snapshot replaces the log, so the snapshot's position takes precedence.
    const start = recovered.installed ?? recovered.position;
    if (start.term > this.engine.term) this.engine.abstainThrough(start.term);
    this.compaction = new LogCompaction(this.log, this.engine, settings, start);
    this.applier = new Applier(this.machine, start.configuration, {
      clock: options.clock,
      sink: new AdapterSink(this),
      writer: () => this.writer,
      backlogBytesMax: settings.checkpointBacklogBytesMax,
      configured: (change) => this.membership.configured(change),
      applied: (index, entryBytes, hasCommands) => {
        this.hashChecks.applied(index);
        this.compaction.follower?.applied(entryBytes, hasCommands);
      },
      chargedMs: () => this.clients?.chargedMs ?? 0,
    });
    this.repair = new LogRepair(this, recovered);
    this.inquiry = new TermInquiry(this, recovered.logState.isTermLost === true);
    this.scrubber = new Scrubber(this);
    this.appender = new LogAppender(this.log, loop);
    this.leaderHealth = new LeaderHealth(this);
    this.snapshots = new SnapshotTransfer(this);
  }

  installState(machine: StateMachine, writer: CheckpointWriter): void {
    this.machine = machine;
    this.writer = writer;
    this.checkpointLost = false;
    this.changes.restart(machine.appliedIndex, this.nowMs);
  }

  /** Marks the checkpoint as damaged. The state must not be used until `installState`. */
  discardCheckpoint(): void {
    this.checkpointLost = true;
  }

  /** What a damaged log still needs from peers. Raft is paused until this is undefined. */
  get pausedFor(): TermInquiry | LogRepair | undefined {
    if (this.inquiry.pending) return this.inquiry;
    return this.repair.pending ? this.repair : undefined;
  }

  get nowMs(): number {
    return this.options.clock.monotonicMs();
  }

  get configuration(): Configuration {
    return this.applier.configuration;
  }

  get leads(): boolean {
    return this.engine.role === 'leader' && !this.checkpointLost;
  }

  get leaderTimes(): EntryTimes {
    if (!this.leads) return this.heardTimes;
    return { clusterMs: this.clusterClock.now, wallMs: this.wallMs(this.nowMs) };
  }

  quorumLive(nowMs: number): boolean {
    return this.leads && this.contact.quorumLive(this.configuration, nowMs);
  }

  nameOf(member: MemberId): string {
    return memberName(this.machine, member);
  }

  isLinked(member: MemberId): boolean {
    return this.links.has(member);
  }

  linkOf(member: MemberId): number {
    return this.links.get(member)?.link ?? 0;
  }

  get stopped(): boolean {
    return this.#loop.stopped;
  }

  wake(): void {
    this.#loop.wake();
  }

  fatal(error: Error): void {
    this.#loop.fatal(error);
  }

  /** Fails all waiting requests. */
  abandon(): void {
    this.forwarder.abandon('STOPPING');
    this.renewals.abandon('STOPPING', this.forwarder.incarnation);
    this.reader.abandon();
    this.transfers.abandon();
    this.rollCall.abandon();
  }

  gossip(topic: string, payload: Uint8Array): void {
    this.outbox.gossip(topic, payload);
    this.wake();
  }

  wallMs(nowMs: number): number {
    return this.contact.medianWallMs(nowMs, this.options.clock.wallMs());
  }
}
