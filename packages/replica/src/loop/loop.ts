import {
  type LinkInfo,
  type MemberId,
  type NetworkHandler,
  NO_MEMBER,
  probe,
  type Timer,
} from '@lockstep/model';
import { LATE_MS } from '@lockstep/model/internal';
import { type Configuration, createRaft, type Ready, type RecoveringRaft } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import type { LogStore } from '@lockstep/storage';
import type { CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';
import { Arrivals } from '../clients/arrivals.ts';
import type { Clients } from '../clients/clients.ts';
import { ClusterClock } from '../leader/cluster-clock.ts';
import { initialLevelCommands } from '../leader/feature-level.ts';
import { Gatherer } from '../leader/gatherer.ts';
import { LeaderHealth } from '../leader/leader-health.ts';
import { LeaderTransfers } from '../leader/leader-transfer.ts';
import { LeaderDuties, termStartEntry } from '../leader/leadership.ts';
import { RollCall } from '../leader/roll-call.ts';
import { StallMeter } from '../leader/stall-meter.ts';
import { LogAppender } from '../log/log-appender.ts';
import { LogCompaction } from '../log/log-compaction.ts';
import { Contact } from '../membership/contact.ts';
import { memberName } from '../membership/member-names.ts';
import { MembershipKeeper } from '../membership/membership.ts';
import type { ReplicaOptions, Settings } from '../options.ts';
import { HashChecks } from '../recovery/hash-checks.ts';
import { LogRepair } from '../recovery/log-repair.ts';
import { PositionChecks } from '../recovery/position-checks.ts';
import type { Recovered, Trust } from '../recovery/recovery.ts';
import { Scrubber } from '../recovery/scrubber.ts';
import { TermInquiry } from '../recovery/term-inquiry.ts';
import { Applier } from '../requests/applier.ts';
import { ApplyLag } from '../requests/apply-lag.ts';
import { adapterSinkOf } from '../requests/apply-sink.ts';
import { Attention } from '../requests/attention.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { type EntryTimes, Proposer } from '../requests/proposer.ts';
import { Reader } from '../requests/reader.ts';
import { RecentChanges } from '../requests/recent-changes.ts';
import { Renewals } from '../requests/renewals.ts';
import { RunQueue } from '../requests/run-queue.ts';
import { Subscribers } from '../requests/subscribers.ts';
import type { SnapshotTransfer } from '../snapshot/snapshot-transfer.ts';
import { BusyHeartbeats } from './busy-heartbeats.ts';
import { DeferralTimer } from './deferral-timer.ts';
import type { Meter } from './meter.ts';
import { PeerInput } from './peer-input.ts';
import { PeerOutbox } from './peer-outbox.ts';
import { ProgressWatch } from './progress-watch.ts';
import { raftConfigOf } from './raft-config.ts';

/** When its connection to the leader closes, a follower campaigns after 50–200 ms. */
const LEADER_LOST_MS = 200;

/**
 * A member's loop. Inputs only enqueue work and wake it. Each iteration steps the inputs, ticks,
 * gathers commands, takes Raft's work, sends one frame per peer, appends to the log and applies for
 * one time slice.
 *
 * Invariants:
 * - Iterations never overlap or nest. `wake` only schedules one, and work that an iteration leaves
 *   over schedules the next.
 * - A message that must hold after a crash, such as a vote or an acknowledgement of entries, is
 *   sent only after its append is durable (`#stepAppended`). That includes messages to this member
 *   itself. Other messages leave before the append, so that the members' disks work in parallel.
 * - Entries are applied in log order, and only when they are committed and durable on this member.
 * - A read is answered only after the state machine has applied its read index.
 * - This member advances cluster time only while it leads and has contact with a quorum.
 * - While a damaged log waits for peers (`pausedFor`), Raft does not tick, and nothing is appended
 *   or applied.
 * - An exception in an iteration stops the member, because its state may be half changed.
 */
export class Loop implements NetworkHandler {
  readonly options: ReplicaOptions;
  readonly settings: Settings;
  readonly raft: RecoveringRaft;
  readonly log: LogStore;
  readonly contact: Contact;
  readonly clusterClock: ClusterClock;
  readonly forwarder: Forwarder;
  readonly arrivals: Arrivals;
  readonly changes = new RecentChanges();
  readonly renewals: Renewals;
  readonly reader: Reader;
  readonly subscribers = new Subscribers();
  readonly attention = new Attention((name, payload) => this.gossip(name, payload));
  readonly transfers: LeaderTransfers;
  readonly applier: Applier;
  readonly compaction: LogCompaction;
  readonly outbox: PeerOutbox;
  readonly membership: MembershipKeeper;
  snapshots: SnapshotTransfer | undefined;
  meter: Meter | undefined;
  clients: Clients | undefined;
  /** Called at the end of each iteration: serving, contact or leader may have changed. */
  afterIteration: () => void = () => {};
  /** Called when the cluster has ended this incarnation, and no longer applies its commands. */
  expired: (incarnation: number) => void = () => {};
  stopped = false;
  readonly trust: Trust;
  readonly repair: LogRepair;
  readonly inquiry: TermInquiry;
  readonly scrubber: Scrubber;
  readonly leaderHealth: LeaderHealth;
  readonly positions: PositionChecks;
  readonly progress: ProgressWatch;
  readonly rollCall: RollCall;

  readonly #proposer: Proposer;
  readonly #input: PeerInput;
  readonly #appender: LogAppender;
  readonly #gatherer: Gatherer;
  readonly #deferrals: DeferralTimer;
  readonly #duties = new LeaderDuties(() => [this.options, ...this.#links.values()]);
  readonly #hashChecks = new HashChecks(this);
  readonly #lag = new ApplyLag({
    gossip: (name, payload) => this.gossip(name, payload),
    slowDown: (ms) => this.clients?.slowDown(ms),
  });
  readonly #links = new Map<MemberId, LinkInfo>();
  /** Each peer's last handshake. Its vote still counts when its connection has closed. */
  readonly #met = new Map<MemberId, LinkInfo>();
  readonly #stalls: StallMeter;
  readonly #heartbeats: BusyHeartbeats;
  #machine: StateMachine;
  #writer: CheckpointWriter;
  #checkpointLost: boolean;
  #posted = false;
  #applyDueMs = 0;
  #tickDue = false;
  #tickTimer: Timer | undefined;

  constructor(options: ReplicaOptions, settings: Settings, recovered: Recovered) {
    const { member, electionMs, heartbeatMs } = settings;
    this.options = options;
    this.settings = settings;
    this.log = recovered.log;
    this.#machine = recovered.machine;
    this.#writer = recovered.writer;
    this.#checkpointLost = recovered.checkpointLost;
    this.trust = recovered.trust;
    this.contact = new Contact(member, electionMs, settings.tickMs);
    this.clusterClock = new ClusterClock(heartbeatMs);
    this.#stalls = new StallMeter(electionMs);
    this.#heartbeats = new BusyHeartbeats(this, this.#stalls);
    this.forwarder = new Forwarder(member, options.incarnation, settings.forwardBytesMax);
    this.renewals = new Renewals(member, options.incarnation, settings.renewalIntervalMs);
    this.reader = new Reader(member, options.incarnation);
    this.outbox = new PeerOutbox(options.network);
    this.positions = new PositionChecks(this, recovered.logState, options.random);
    this.progress = new ProgressWatch(settings);
    this.rollCall = new RollCall({
      member,
      incarnation: options.incarnation,
      linkTo: (id) => this.#links.get(id),
      gossip: (topic, payload) => this.gossip(topic, payload),
    });
    this.membership = new MembershipKeeper(this);
    this.arrivals = new Arrivals(options.clock, () => this.wake());
    this.changes.restart(this.machine.appliedIndex);
    const queue = new RunQueue({
      changes: this.changes,
      state: () => this.machine,
      clockOffsetMs: (id) => this.contact.clockOffsetMs(id),
    });
    queue.servedAt(this.nowMs);
    this.#proposer = new Proposer(member, queue, () => this.#gatherer.unreachable());
    this.#gatherer = new Gatherer(this, this.#proposer, () => this.#duties.begin());
    this.raft = createRaft(
      raftConfigOf(options, settings, recovered, this, (last, transferred) =>
        termStartEntry(last, transferred, {
          clock: this.clusterClock,
          machine: () => this.machine,
          monotonicMs: () => this.nowMs,
          wallMs: () => this.#wallMs(this.nowMs),
          member,
          bootstrapCommands: options.formation ?? [],
          restored: options.restored,
          initialLevel: () => initialLevelCommands([options, ...this.#met.values()]),
        }),
      ),
    );
    const { deferralMs = 0 } = settings;
    this.#deferrals = new DeferralTimer(this.raft, options.clock, deferralMs, () => this.wake());
    this.transfers = new LeaderTransfers(
      this.raft,
      member,
      (id) => this.isLinked(id) && this.contact.heardWithin(id, 3 * heartbeatMs, this.nowMs),
    );
    // An installed snapshot replaces the log, so the snapshot's position takes precedence.
    const start = recovered.installed ?? recovered.position;
    if (start.term > this.raft.term) this.raft.abstainThrough(start.term);
    this.compaction = new LogCompaction(this.log, this.raft, settings, start);
    this.applier = new Applier(this.machine, start.configuration, {
      clock: options.clock,
      sink: adapterSinkOf(this),
      writer: () => this.writer,
      backlogBytesMax: settings.imageBacklogBytesMax,
      configured: (change) => {
        const configuration = this.membership.configured(change);
        this.membership.updatePeers(configuration);
        return configuration;
      },
      applied: (index, entryBytes, hasCommands) => {
        this.#hashChecks.applied(index);
        this.compaction.follower?.applied(entryBytes, hasCommands);
      },
      chargedMs: () => this.clients?.chargedMs ?? 0,
    });
    this.repair = new LogRepair(this, recovered);
    this.inquiry = new TermInquiry(this, recovered.logState.isTermLost === true);
    this.scrubber = new Scrubber(this);
    this.#appender = new LogAppender(this.log, () => this.wake());
    this.leaderHealth = new LeaderHealth(this, this.#stalls, this.#appender);
    this.#input = new PeerInput({
      leaderLostTicks: Math.ceil(LEADER_LOST_MS / this.settings.tickMs),
      raft: this.raft,
      contact: this.contact,
      forwarder: this.forwarder,
      proposer: this.#proposer,
      leads: () => this.leads,
      applied: (origin, incarnation) => ({
        index: this.machine.appliedIndex,
        sequence: this.machine.lastSequence(origin, incarnation),
      }),
      subscribers: this.subscribers,
      repair: this.repair,
      inquiry: this.inquiry,
      linkOf: (member) => this.linkOf(member),
      send: (to, message) => this.outbox.add(to, message),
      reset: (link, reason) => this.options.network.reset(link, reason),
      snapshot: (from, message) => this.snapshots?.received(from, message),
      awaitsSnapshot: () => this.snapshots?.replacesLog() === true,
      stateHash: (from, sample) => this.#hashChecks.received(from, sample),
      gossip: (from, topic, payload) =>
        this.attention.received(from, topic, payload) ||
        this.#lag.received(topic) ||
        this.rollCall.received(from, topic, payload) ||
        this.positions.gossip(from, topic, payload) ||
        this.membership.gossip(from, topic, payload),
      knows: (command) => this.machine.knows(command),
    });
  }

  get machine(): StateMachine {
    return this.#machine;
  }

  get writer(): CheckpointWriter {
    return this.#writer;
  }

  /** The checkpoint was set aside; nothing applies until a peer's snapshot is installed. */
  get checkpointLost(): boolean {
    return this.#checkpointLost;
  }

  installState(machine: StateMachine, writer: CheckpointWriter): void {
    this.#machine = machine;
    this.#writer = writer;
    this.#checkpointLost = false;
    this.changes.restart(machine.appliedIndex);
    this.#proposer.queue.servedAt(this.nowMs);
  }

  /** Marks the checkpoint as damaged. The state must not be used until `installState`. */
  discardCheckpoint(): void {
    this.#checkpointLost = true;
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

  /**
   * False for a leader whose checkpoint is being replaced: it knows neither the state nor the
   * members. It was elected only for its log, and `LeaderHealth` transfers its leadership.
   */
  get leads(): boolean {
    return this.raft.role === 'leader' && !this.checkpointLost;
  }

  /** The leader's current times: exact on the leader, otherwise as last heard. */
  get leaderTimes(): EntryTimes {
    if (!this.leads) return this.#input.leaderTimes;
    return { clusterMs: this.clusterClock.now, wallMs: this.#wallMs(this.nowMs) };
  }

  get quorumLive(): boolean {
    return this.leads && this.contact.quorumLive(this.configuration, this.nowMs);
  }

  nameOf(member: MemberId): string {
    return memberName(this.machine, member);
  }

  isLinked(member: MemberId): boolean {
    return this.#links.has(member);
  }

  /** Number of the peer connection to that member, or 0 if there is none. */
  linkOf(member: MemberId): number {
    return this.#links.get(member)?.link ?? 0;
  }

  /** The newest feature level that the connected process of that member supports, or 0. */
  levelOf(member: MemberId): number {
    return this.#links.get(member)?.featureLevel ?? 0;
  }

  start(): void {
    if (this.checkpointLost) this.applier.hold(true);
    this.repair.start();
    this.membership.updatePeers(this.configuration);
    this.options.network.start(this);
    this.#armTick();
    this.wake();
  }

  /** Schedules an iteration. Repeated calls schedule only one. */
  wake(): void {
    if (this.#posted || this.stopped) return;
    this.#posted = true;
    this.options.scheduler.post(() => this.#drain());
  }

  stop(): void {
    this.stopped = true;
    this.#tickTimer?.cancel();
    this.#gatherer.stop();
    this.arrivals.stop();
    this.#deferrals.stop();
    this.writer.close();
    this.snapshots?.close();
    this.scrubber.close();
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

  /** Stops the member at once, after an inconsistency or a disk failure. */
  fatal(error: Error): void {
    if (this.stopped) return;
    probe('fatal');
    this.stop();
    this.options.network.close(() => {});
    this.options.scheduler.post(() => this.abandon());
    this.options.onFatal(error);
  }

  linkUp(info: LinkInfo): void {
    this.#links.set(info.member, info);
    this.#met.set(info.member, info);
    this.contact.linkChanged(info.member);
    this.renewals.resend();
    this.snapshots?.linkUp(info);
    this.membership.linkUp(info.member);
    this.positions.linkUp(info.member);
    this.attention.linkUp(info.member);
    this.wake();
  }

  linkDown(info: LinkInfo): void {
    if (this.stopped || this.#links.get(info.member)?.link !== info.link) return;
    this.#links.delete(info.member);
    this.positions.linkDown(info.member);
    this.contact.linkChanged(info.member);
    this.raft.reportUnreachable(info.member);
    this.#input.push(info, undefined);
    this.wake();
  }

  frame(info: LinkInfo, frame: Uint8Array): void {
    this.#input.push(info, frame);
    this.wake();
  }

  advanced({ member }: LinkInfo, channel: 'control' | 'bulk', direction: 'in' | 'out'): void {
    const { raft, nowMs } = this;
    if (channel === 'bulk') {
      this.snapshots?.advanced(member, direction);
      return;
    }
    this.contact.heard(member, nowMs);
    if (direction === 'in') this.repair.advanced(nowMs);
    else this.forwarder.advanced(member, nowMs);
    // What a follower sends does not delay the leader's heartbeats.
    if (direction === 'in' || raft.role === 'leader') raft.reportAlive?.(member);
  }

  #armTick(): void {
    const dueMs = this.nowMs + this.settings.tickMs;
    this.#tickTimer = this.options.clock.setTimer(this.settings.tickMs, () => {
      this.#tickDue = true;
      this.#stalls.note(this.nowMs - dueMs, this.nowMs);
      // Rearm only now, so that a stall of any length counts as one tick.
      this.#armTick();
      this.wake();
    });
  }

  #drain(): void {
    this.#posted = false;
    if (this.stopped) return;
    try {
      this.#iterate();
    } catch (error) {
      this.fatal(error as Error);
    }
  }

  #iterate(): void {
    const { raft, nowMs } = this;
    this.arrivals.beat(nowMs, this.machine.appliedIndex);
    this.#stepAppended();
    this.#input.step(nowMs);
    const { pausedFor } = this;
    if (pausedFor !== undefined) {
      // Write nothing: a write would discard the intact entries after the damage.
      if (this.#tickDue) {
        this.#expireRequests(nowMs);
        pausedFor.tick(nowMs);
      }
      this.#tickDue = false;
      this.#flush(nowMs);
      this.afterIteration();
      return;
    }
    this.positions.compareHistories();
    this.clusterClock.advance(nowMs, this.quorumLive);
    if (this.#tickDue) this.#tick(nowMs);
    this.#gatherer.followLeader(nowMs);
    this.#gatherer.gather(nowMs);
    this.reader.ask(raft);
    this.#deferrals.release(nowMs);
    if (!this.trust.mayVote) this.repair.checkCampaign();
    while (raft.hasReady()) this.#work(raft.ready(), nowMs);
    this.#gatherer.followLeader(nowMs);
    this.#flush(nowMs);
    this.#deferrals.arm(nowMs);
    this.#appender.write();
    const applied = this.machine.appliedIndex;
    const more = !this.#postponesApply(nowMs) && this.#heartbeats.during(this.applier, nowMs);
    const { appliedIndex } = this.machine;
    if (appliedIndex > applied) {
      raft.appliedTo(appliedIndex);
      this.log.setApplied(appliedIndex, this.configuration);
    }
    // Reporting a lag slows the clients of all members. Do not report one if apply only waits for
    // the disk, or if no client here would notice it.
    const isBehind = more && Boolean(this.clients?.count);
    this.#lag.update(appliedIndex, isBehind ? this.applier.waiting : 0, nowMs);
    this.reader.applied(appliedIndex);
    this.transfers.settle(nowMs);
    this.afterIteration();
    if (this.settings.deferralMs) this.attention.update(this.subscribers.listening, nowMs);
    if (more) this.#applyDueMs = 0;
    if (more || raft.hasReady()) this.wake();
  }

  /**
   * A follower on which no client waits applies only once per `deferralMs`, so that applying does
   * not delay its acknowledgements. Nothing stays unapplied: it postpones only while its log has
   * uncommitted entries, and their commit starts another iteration.
   */
  #postponesApply(nowMs: number): boolean {
    const { raft, forwarder, reader, renewals, settings } = this;
    const mayWait = this.attention.idle && raft.role === 'follower' && raft.commit < raft.lastIndex;
    if (mayWait && nowMs < this.#applyDueMs) {
      if (forwarder.pending.count + reader.count + renewals.count === 0) return true;
    }
    this.#applyDueMs = nowMs + (settings.deferralMs ?? 0);
    return false;
  }

  /** Reports durable appends to Raft, and releases the messages that waited for them. */
  #stepAppended(): void {
    for (const { sequence, after } of this.#appender.take()) {
      this.raft.appendDone(sequence);
      this.meter?.logged(sequence);
      for (const message of after) {
        if (message.to === this.settings.member) this.raft.step(message);
        else this.outbox.add(message.to, message);
      }
    }
  }

  #tick(nowMs: number): void {
    this.#tickDue = false;
    const { raft } = this;
    raft.tick();
    this.#appender.tick();
    this.leaderHealth.tick();
    this.#expireRequests(nowMs);
    this.rollCall.tick(nowMs);
    this.snapshots?.tick(nowMs);
    this.scrubber.tick(nowMs);
    this.membership.follow(nowMs);
    this.changes.tick(nowMs, this.machine.appliedIndex);
    this.progress.tick(this.machine.appliedIndex);
    const check = this.#hashChecks.tick();
    if (check !== undefined) this.#proposer.takeOwn(check);
    if (!this.leads) return;
    this.membership.tick(nowMs);
    const { incarnation } = this.forwarder;
    const { machine, contact, clusterClock } = this;
    this.#duties.tick(raft, machine, this.#proposer, contact, incarnation, clusterClock.now, nowMs);
  }

  #expireRequests(nowMs: number): void {
    const { electionMs, requestTimeoutMs } = this.settings;
    const deadlineMs = Math.min(this.forwarder.firstDeadlineMs, this.reader.firstDeadlineMs);
    if (nowMs - (deadlineMs - requestTimeoutMs) > LATE_MS) this.arrivals.disrupted(nowMs);
    this.forwarder.tick(nowMs, electionMs);
    this.renewals.tick(nowMs, electionMs);
    this.reader.tick(nowMs);
  }

  #work(ready: Ready, nowMs: number): void {
    this.meter?.work(ready, nowMs);
    let timesSentTo: MemberId = NO_MEMBER;
    for (const message of ready.messages) {
      if (message.kind === 'read-index-response' && message.to !== timesSentTo) {
        timesSentTo = message.to;
        const { clusterMs, wallMs } = this.leaderTimes;
        this.outbox.add(message.to, { kind: 'times', clusterMs, wallMs });
      }
      this.outbox.add(message.to, message);
    }
    if (ready.append !== undefined) this.#appender.add(ready.append);
    if (!this.leads && ready.append?.entries.length) this.#proposer.queue.servedAt(nowMs);
    if (ready.committed.length > 0) this.applier.push(ready.committed);
    for (const state of ready.readStates) this.reader.state(state, this.leaderTimes);
    for (const context of ready.readsDropped) this.reader.drop(context);
    for (const member of ready.snapshotsNeeded) {
      if (this.snapshots === undefined) this.raft.reportSnapshot(member, false);
      else this.snapshots.needed(member);
    }
    if (ready.soft !== undefined && ready.soft.leader !== NO_MEMBER) {
      this.reader.leaderAppeared(this.raft.commit);
    }
  }

  #flush(nowMs: number): void {
    this.positions.send(nowMs);
    this.outbox.addGossip(this.#links.keys());
    const { contact, options } = this;
    this.outbox.flush(
      (to) => contact.sample(to, nowMs, () => [options.clock.wallMs(), this.quorumLive]),
      (to) => this.raft.reportUnreachable(to),
    );
  }

  #wallMs(nowMs: number): number {
    return this.contact.medianWallMs(nowMs, this.options.clock.wallMs());
  }
}
