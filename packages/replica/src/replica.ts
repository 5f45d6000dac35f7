import {
  type Arrival,
  FEATURE_LEVEL_FLOOR,
  type FileError,
  type Incarnation,
  type Index,
  type LeaseHandle,
  LockstepError,
  type MemberId,
  type Sequence,
} from '@lockstep/model';
import { type Configuration, createRaft } from '@lockstep/raft';
import {
  FEATURE_LEVEL,
  type HistoryReference,
  LATE_REQUESTS_OPTION,
  levelError,
  type StateMachine,
} from '@lockstep/state-machine';
import type { Arrivals } from './arrivals/arrivals.ts';
import { UndoneRecorder } from './backup/undone-recorder.ts';
import {
  type CheckpointViewDone,
  CheckpointViews,
  NO_VIEW,
} from './checkpoint/checkpoint-views.ts';
import { type HistoryDone, HistoryReader } from './checkpoint/history-reader.ts';
import { Clients } from './clients/clients.ts';
import type {
  Caller,
  CommandWaiter,
  EventSink,
  FinalizeResult,
  ReadIndexWaiter,
  RenewalWaiter,
  Replica,
  ReplicaStatus,
} from './contract.ts';
import type { Engine } from './engine.ts';
import { isBelowFloor } from './leader/feature-level.ts';
import { finalizeLevel } from './leader/finalize.ts';
import type { FollowedLog, LogFollower } from './log/log-follower.ts';
import { Loop } from './loop/loop.ts';
import { Meter } from './loop/meter.ts';
import type { Parts } from './loop/parts.ts';
import { statusOf } from './loop/status.ts';
import { isOnlyVoter } from './membership/next-configuration.ts';
import { QuorumTimer } from './membership/quorum-loss.ts';
import { type ReplicaOptions, settingsOf } from './options.ts';
import { type Recovered, type RecoveryHandlers, recover } from './recovery/recovery.ts';
import { NEVER_LATE } from './requests/pending-commands.ts';
import type { Applying } from './scheduler/submitter.ts';

/** A read index belongs to the process, not to its incarnation. */
const READER = { outlivesIncarnation: true };

/** A replica that its owner can stop. */
export interface MemberReplica extends Replica {
  /** Read-only access to the engine, for the simulator's invariants. */
  readonly raft: Pick<Engine, 'role' | 'leader' | 'term' | 'commit' | 'lastIndex' | 'status'>;
  /** The highest index for which a read waits, or 0. Also for the simulator's invariants. */
  readonly awaitedReadIndex: Index;
  /**
   * First step of an orderly stop: a leader tries to transfer leadership while the adapters are
   * still open. Their requests wait meanwhile, and go to the new leader.
   */
  handOver(done: () => void): void;
  /** Stops the member if the incarnation on record at a peer shows that its directory is older. */
  checkIncarnation(recorded: Incarnation): void;
  /** Sets the one follower of the log. Call it at once, before the log can be compacted. */
  followLog(follower: LogFollower): FollowedLog;
  /** Transfers leadership if possible, answers waiters, syncs the checkpoint and closes files. */
  close(done: () => void): void;
}

/**
 * Opens a member. The loop's first iterations replay committed entries, and `serving` turns true
 * when they are done. Fails with a disk error, with LOG_DAMAGED, or if the checkpoint is unusable
 * and no peer can replace it.
 */
export function openReplica(
  options: ReplicaOptions,
  done: (error: Error | FileError | undefined, replica: MemberReplica) => void,
): void {
  const settings = settingsOf(options);
  let parts: Parts | undefined;
  const handlers: RecoveryHandlers = {
    failed(error) {
      const fatal = new Error(`${error.code}: ${error.message}`);
      if (parts !== undefined) parts.fatal(fatal);
      else options.onFatal(fatal);
    },
    available() {
      parts?.engine.logAvailable();
      parts?.compaction.follower?.available();
      parts?.wake();
    },
    space: (outOfSpace) => parts?.leaderHealth.space(outOfSpace),
    damaged: (damage) => parts?.scrubber.logDamaged(damage),
    checkpointSyncing: () => parts && options.observer?.checkpointCut(parts.machine),
    checkpointWritten(durable) {
      if (parts === undefined) return;
      if (durable !== undefined) options.observer?.checkpointDurable(options.clock.wallMs());
      // A record written before the repair would discard the intact entries after the damage.
      if (durable !== undefined && parts.pausedFor === undefined) {
        parts.compaction.advance(durable, parts.snapshots.keepFrom);
      }
      // Resume work that waited for room in the backlog.
      parts.wake();
    },
  };
  recover(options, settings, handlers, (error, recovered) => {
    if (error !== undefined) {
      done(error, undefined as never);
      return;
    }
    const { createEngine = createRaft } = options;
    const loop = new Loop({ options, settings, recovered, handlers, createEngine });
    parts = loop.parts;
    const replica = new Member(loop, recovered);
    replica.start();
    done(undefined, replica);
  });
}

class Member implements MemberReplica {
  readonly member: MemberId;
  readonly clients: Clients;
  readonly applying: Applying;
  readonly quorumLoss: QuorumTimer;
  readonly #loop: Loop;
  readonly #parts: Parts;
  readonly #recovered: Recovered;
  readonly #history: HistoryReader;
  readonly #views: CheckpointViews;
  readonly #servingFrom: number;
  #inContact = false;
  #serving = false;
  #servingReported = false;
  #joined = false;
  #joinedReported = false;
  #leader: MemberId = 0;
  #configuration: Configuration | undefined;
  #closing = false;
  /** `#regainTrust` continues once this process's hello is applied. */
  #awaitsHello = false;
  #featureLevel = 0;
  readonly #undone = new UndoneRecorder();

  constructor(loop: Loop, recovered: Recovered) {
    const { parts } = loop;
    this.#loop = loop;
    this.#parts = parts;
    this.#recovered = recovered;
    this.member = parts.settings.member;
    this.clients = new Clients(this, parts.options, parts.settings.isFair, {
      id: this.member,
      hasWorkLeft: () => {
        const { machine, writer, settings } = parts;
        const isDue = machine.nextDeadline !== 0 && machine.nextDeadline <= machine.time + 1;
        return (
          isDue || machine.backgroundPending || writer.backlogBytes > settings.checkpointFlushBytes
        );
      },
      isAlone: () => this.state.members().length <= 1,
      gossip: (name, payload) => parts.gossip(name, payload),
    });
    parts.clients = this.clients;
    this.applying = {
      ms: (nowMs) => parts.applier.transactionMs(nowMs),
      waiterOf: (sequence) => parts.forwarder.pending.get(sequence)?.waiter,
      endSlice: () => parts.applier.endSlice(),
    };
    this.quorumLoss = new QuorumTimer(this, parts.options.clock);
    this.#history = new HistoryReader(parts);
    this.#views = new CheckpointViews(parts);
    const { observer } = parts.options;
    parts.meter = observer && new Meter(parts, this, observer);
    loop.afterIteration = () => this.#afterIteration();
    // The first read lets clients in and passes health checks, so the member must serve by then.
    loop.beforeReads = () => {
      if (!this.#serving) this.#updateStatus(parts.nowMs);
    };
    const alone = isOnlyVoter(recovered.position.configuration, this.member);
    // A sole voter commits every local entry, and may have acknowledged it before the restart.
    const { logState } = recovered;
    const replayed = alone ? logState.lastIndex : logState.hardState.commit;
    const { restored } = parts.options;
    this.#servingFrom = Math.max(replayed, restored === undefined ? 0 : restored.index + 1);
  }

  start(): void {
    this.#loop.start();
    this.#parts.incarnations.hello();
    if (this.#recovered.logState.health === 'damaged') this.#regainTrust();
  }

  get raft(): MemberReplica['raft'] {
    return this.#parts.engine;
  }

  get awaitedReadIndex(): Index {
    return this.#parts.reader.awaitedIndex;
  }

  get incarnation(): Incarnation {
    return this.#parts.forwarder.incarnation;
  }

  get state(): StateMachine {
    return this.#parts.machine;
  }

  get inContact(): boolean {
    return this.#isInContact(this.#parts.nowMs);
  }

  #isInContact(nowMs: number): boolean {
    const parts = this.#parts;
    if (parts.stopped) return false;
    return parts.contact.throughLeader(parts.engine.leader, parts.configuration, nowMs);
  }

  get serving(): boolean {
    return this.#serving;
  }

  get joined(): boolean {
    this.#joined ||= this.#parts.reader.hasServed || (this.#serving && this.#hasHelloOnRecord());
    return this.#joined;
  }

  /** It was applied here, so everything that was committed before it was too. */
  #hasHelloOnRecord(): boolean {
    return this.state.members().some((one) => one.id === this.member && one.incarnation > 0);
  }

  submit(command: Uint8Array, waiter?: CommandWaiter, deferred = false): Sequence {
    const parts = this.#parts;
    const refusal =
      this.#refusal(waiter?.caller) ?? parts.forwarder.refusal() ?? this.#tooNew(command);
    if (refusal !== undefined) {
      parts.forwarder.reports.lost(waiter?.caller);
      this.#refuse(waiter, refusal);
      return 0;
    }
    parts.wake();
    const waits = deferred && Boolean(parts.settings.deferralMs);
    const caller = waiter?.caller;
    const { nowMs, settings } = parts;
    const arrival = caller
      ? this.#arrivalOf(caller, nowMs)
      : { earliestMs: NEVER_LATE.earliestMs, latestMs: nowMs, index: NEVER_LATE.index };
    return parts.forwarder.submit(
      command,
      waiter,
      nowMs + settings.requestTimeoutMs,
      waits,
      arrival,
    );
  }

  #arrivalOf({ arrival, isGone, isReading }: Caller, nowMs: number): Arrival {
    const { arrivals, machine } = this.#parts;
    const mayJudgeWaiting = machine.option(LATE_REQUESTS_OPTION) === 'strict';
    if (mayJudgeWaiting && (!isGone || isReading)) return arrivals.counted(arrival, nowMs);
    return arrival ?? arrivals.now(nowMs);
  }

  get arrivals(): Arrivals {
    return this.#parts.arrivals;
  }

  cleanUp(command: Uint8Array): void {
    this.#parts.forwarder.cleanUp(command);
    this.#parts.wake();
  }

  hurry(): void {
    this.#parts.forwarder.flush();
    this.#parts.wake();
  }

  readIndex(waiter: ReadIndexWaiter): void {
    const parts = this.#parts;
    const refusal = this.#refusal(READER);
    if (refusal !== undefined) this.#refuse(waiter, refusal);
    else if (parts.reader.add(waiter, this.#deadlineMs)) parts.wake();
    else this.#refuse(waiter, new LockstepError('OVERLOADED', parts.reader.count));
  }

  renew(lease: LeaseHandle, waiter: RenewalWaiter): void {
    const parts = this.#parts;
    const refusal = this.#refusal();
    if (refusal !== undefined) this.#refuse(waiter, refusal);
    else if (parts.renewals.add(lease, waiter, this.#deadlineMs)) parts.wake();
    else this.#refuse(waiter, new LockstepError('OVERLOADED', parts.renewals.count));
  }

  hurryRenewals(): void {
    this.#parts.renewals.hurry();
    this.#parts.wake();
  }

  readHistory(references: readonly HistoryReference[], done: HistoryDone): void {
    if (this.#stopping) this.#later(() => done(new LockstepError('STOPPING'), []));
    else this.#history.read(references, done);
  }

  viewCheckpoint(done: CheckpointViewDone): void {
    if (this.#stopping) this.#later(() => done(new LockstepError('STOPPING'), NO_VIEW));
    else this.#views.open(done);
  }

  followLog(follower: LogFollower): FollowedLog {
    const parts = this.#parts;
    parts.compaction.follower = follower;
    return {
      firstIndex: () => parts.log.firstIndex(),
      // After a snapshot is installed, the state is ahead of the log until the log restarts.
      entries: (from, to, bytesMax) =>
        parts.stopped || to > parts.log.lastIndex() + 1
          ? 'compacted'
          : parts.log.entries(from, to, bytesMax),
    };
  }

  subscribe(sink: EventSink): () => void {
    return this.#parts.subscribers.add(sink);
  }

  attend(): void {
    this.#parts.idleMembers.noteActivity();
  }

  gossip(topic: string, payload: Uint8Array): void {
    this.#parts.gossip(topic, payload);
  }

  get stalledMs(): number {
    return this.#parts.progress.stalledMs(this.#parts.machine);
  }

  get clusterTime(): number {
    const { engine, clusterClock, options } = this.#parts;
    if (engine.role !== 'leader') return this.state.time;
    return clusterClock.at(options.clock.monotonicMs());
  }

  get diskFull(): boolean {
    return this.#parts.trust.outOfSpace;
  }

  status(): ReplicaStatus {
    return statusOf(this.#parts);
  }

  transferLeadership(
    target: MemberId | undefined,
    done: (error: LockstepError | undefined) => void,
  ): void {
    const parts = this.#parts;
    if (this.#stopping) {
      this.#later(() => done(new LockstepError('STOPPING')));
      return;
    }
    parts.transfers.begin(target, parts.nowMs + 2 * parts.settings.electionMs, done);
    parts.wake();
  }

  finalizeLevel(done: (result: FinalizeResult) => void): void {
    const { options, rollCall } = this.#parts;
    finalizeLevel(
      {
        replica: this,
        ownLevel: options.featureLevel ?? FEATURE_LEVEL,
        callRoll: (members, level, called) =>
          rollCall.begin({ members, level, deadlineMs: this.#deadlineMs, done: called }),
      },
      done,
    );
  }

  checkIncarnation(recorded: Incarnation): void {
    try {
      this.#parts.positions.checkIncarnation(recorded);
    } catch (error) {
      this.#parts.fatal(error as Error);
    }
  }

  handOver(done: () => void): void {
    const parts = this.#parts;
    if (parts.stopped || !parts.leads) {
      done();
      return;
    }
    // To ask the next voter costs more than to wait for one whose disk is slow.
    parts.transfers.leave(parts.settings.electionMs / 2, () => parts.nowMs, done);
    parts.wake();
  }

  close(done: () => void): void {
    this.#closing = true;
    this.handOver(() => this.#stop(done));
  }

  #stop(done: () => void): void {
    const parts = this.#parts;
    if (parts.stopped) {
      this.#later(done);
      return;
    }
    parts.abandon();
    this.#views.abandon();
    parts.applier.setPaused(true);
    const finish = () => {
      if (parts.stopped) {
        done();
        return;
      }
      this.#loop.stop();
      parts.options.network.close(() => {
        // Read the store only now: a snapshot installation may have switched it.
        parts.log.close(() => parts.writer.store.close(() => done()));
      });
    };
    // A batch cannot be cut in a half-applied entry. The next start replays it from the log.
    if (parts.applier.midEntry) finish();
    else parts.writer.drain(() => this.#later(finish));
  }

  get #stopping(): boolean {
    return this.#closing || this.#parts.stopped;
  }

  get #deadlineMs(): number {
    return this.#parts.nowMs + this.#parts.settings.requestTimeoutMs;
  }

  #refuse(waiter: Pick<CommandWaiter, 'failed'> | undefined, error: LockstepError): void {
    if (error.code === 'OVERLOADED') this.#parts.options.onOverload?.();
    this.#later(() => waiter?.failed(error));
  }

  #refusal(caller?: Pick<Caller, 'outlivesIncarnation'>): LockstepError | undefined {
    if (this.#stopping) return new LockstepError('STOPPING');
    const { ready, isRemoved } = this.#parts.incarnations;
    return ready || (caller?.outlivesIncarnation && !isRemoved)
      ? undefined
      : new LockstepError('NOT_READY');
  }

  /** Refuses a command above the cluster's feature level. A new cluster starts at the floor. */
  #tooNew(command: Uint8Array): LockstepError | undefined {
    const { machine } = this.#parts;
    if (isBelowFloor(machine)) return new LockstepError('NOT_READY');
    const wanted = machine.levelWanted(command);
    return wanted <= FEATURE_LEVEL_FLOOR ? undefined : levelError(machine, wanted);
  }

  #later(callback: () => void): void {
    this.#parts.options.scheduler.post(callback);
  }

  #afterIteration(): void {
    const parts = this.#parts;
    parts.incarnations.afterIteration();
    if (this.#awaitsHello && parts.machine.lastSequence(this.member, this.incarnation) > 0) {
      this.#awaitsHello = false;
      this.#regainTrust();
    }
    this.#views.look();
    const { nowMs } = parts;
    parts.meter?.afterIteration(nowMs);
    const { featureLevel } = parts.machine;
    if (featureLevel !== this.#featureLevel) {
      if (this.#featureLevel !== 0) {
        parts.options.log?.(`feature level raised to ${featureLevel}`);
        // No later start then has to replay the entries of the lower level.
        parts.writer.syncSoon();
      }
      this.#featureLevel = featureLevel;
    }
    this.#updateStatus(nowMs);
  }

  /** Tells the subscribers if the member's readiness, leader or configuration has changed. */
  #updateStatus(nowMs: number): void {
    const parts = this.#parts;
    if (!this.#serving && !parts.checkpointLost) {
      this.#serving =
        parts.machine.appliedIndex >= this.#servingFrom && !isBelowFloor(parts.machine);
    }
    const inContact = this.#isInContact(nowMs);
    this.quorumLoss.update(inContact, nowMs);
    const { leader } = parts.engine;
    const { serving, joined } = this;
    if (!inContact) parts.arrivals.disrupted(nowMs);
    if (serving && inContact) this.#undone.check(this);
    const { configuration } = parts;
    const same = inContact === this.#inContact && leader === this.#leader;
    const reported = serving === this.#servingReported && joined === this.#joinedReported;
    if (same && reported && configuration === this.#configuration) return;
    this.#configuration = configuration;
    this.#inContact = inContact;
    this.#leader = leader;
    this.#servingReported = serving;
    this.#joinedReported = joined;
    parts.subscribers.changed();
  }

  /**
   * A damaged log is trusted again once everything the leader had committed is applied, including
   * this process's `hello`. The hello comes after any entry that an earlier process acknowledged,
   * which a leader may still count.
   */
  #regainTrust(): void {
    this.readIndex({
      reached: () => {
        const { machine, forwarder } = this.#parts;
        if (machine.lastSequence(this.member, forwarder.incarnation) === 0) {
          this.#awaitsHello = true;
          return;
        }
        this.#recovered.trust.mayVote = true;
        this.#parts.log.repaired();
      },
      failed: () => {
        if (!this.#stopping) this.#regainTrust();
      },
    });
  }
}
