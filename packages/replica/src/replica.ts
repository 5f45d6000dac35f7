import {
  type FileError,
  type Incarnation,
  type Index,
  type LeaseHandle,
  LockstepError,
  type MemberId,
  type Sequence,
} from '@lockstep/model';
import type { Configuration, Raft } from '@lockstep/raft';
import {
  FEATURE_LEVEL,
  type HistoryReference,
  levelError,
  type StateMachine,
} from '@lockstep/state-machine';
import { UndoneRecorder } from './backup/undone-recorder.ts';
import {
  type CheckpointViewDone,
  CheckpointViews,
  NO_VIEW,
} from './checkpoint/checkpoint-views.ts';
import { type HistoryDone, HistoryReader } from './checkpoint/history-reader.ts';
import type { Arrivals } from './clients/arrivals.ts';
import { Clients } from './clients/clients.ts';
import {
  type Applying,
  type CommandWaiter,
  type EventSink,
  type FinalizeResult,
  type ReadIndexWaiter,
  type RenewalWaiter,
  type Replica,
  type ReplicaStatus,
  readIndex,
} from './contract.ts';
import { finalizeLevel } from './leader/finalize.ts';
import type { FollowedLog, LogFollower } from './log/log-follower.ts';
import { Loop } from './loop/loop.ts';
import { Meter } from './loop/meter.ts';
import { statusOf } from './loop/status.ts';
import { IncarnationKeeper } from './membership/incarnation.ts';
import { isOnlyVoter } from './membership/next-configuration.ts';
import { type ReplicaOptions, settingsOf } from './options.ts';
import { type Recovered, type RecoveryHandlers, recover } from './recovery/recovery.ts';
import { NEVER_LATE } from './requests/pending-commands.ts';
import { SnapshotTransfer } from './snapshot/snapshot-transfer.ts';

/** A replica that its owner can stop. */
export interface MemberReplica extends Replica {
  /** Read-only access to Raft, for the simulator's invariants. */
  readonly raft: Pick<Raft, 'role' | 'leader' | 'term' | 'commit' | 'lastIndex' | 'status'>;
  /** The highest index for which a read waits, or 0. Also for the simulator's invariants. */
  readonly awaitedReadIndex?: Index;
  /**
   * First step of an orderly stop: a leader tries to transfer leadership while the adapters are
   * still open. Their requests wait meanwhile, and go to the new leader.
   */
  handOver(done: () => void): void;
  /** Stops the member if the incarnation on record at a peer shows that its directory is older. */
  checkIncarnation?(recorded: Incarnation): void;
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
  let loop: Loop | undefined;
  const handlers: RecoveryHandlers = {
    failed(error) {
      const fatal = new Error(`${error.code}: ${error.message}`);
      if (loop !== undefined) loop.fatal(fatal);
      else options.onFatal(fatal);
    },
    available() {
      loop?.raft.logAvailable();
      loop?.compaction.follower?.available();
      loop?.wake();
    },
    space: (outOfSpace) => loop?.leaderHealth.space(outOfSpace),
    damaged: (damage) => loop?.scrubber.logDamaged(damage),
    checkpointSyncing: () => loop && options.observer?.imageCut(loop.machine),
    checkpointWritten(durable) {
      if (loop === undefined) return;
      if (durable !== undefined) options.observer?.imageDurable(options.clock.wallMs());
      // A record written before the repair would discard the intact entries after the damage.
      if (durable !== undefined && loop.pausedFor === undefined) {
        loop.compaction.advance(durable, loop.snapshots?.keepFrom ?? Number.POSITIVE_INFINITY);
      }
      // Resume work that waited for room in the backlog.
      loop.wake();
    },
  };
  recover(options, settings, handlers, (error, recovered) => {
    if (error !== undefined) {
      done(error, undefined as never);
      return;
    }
    loop = new Loop(options, settings, recovered);
    const replica = new Member(loop, recovered, handlers);
    replica.start();
    done(undefined, replica);
  });
}

class Member implements MemberReplica {
  readonly member: MemberId;
  readonly clients: Clients;
  readonly applying: Applying;
  readonly #loop: Loop;
  readonly #recovered: Recovered;
  readonly #incarnations: IncarnationKeeper;
  readonly #history: HistoryReader;
  readonly #views: CheckpointViews;
  readonly #servingFrom: number;
  #inContact = false;
  #serving = false;
  #servingReported = false;
  #joined = false;
  #leader: MemberId = 0;
  #configuration: Configuration | undefined;
  #closing = false;
  /** `#regainTrust` continues once this process's hello is applied. */
  #awaitsHello = false;
  #featureLevel = 0;
  readonly #undone = new UndoneRecorder();

  constructor(loop: Loop, recovered: Recovered, handlers: RecoveryHandlers) {
    this.#loop = loop;
    this.#recovered = recovered;
    this.member = loop.settings.member;
    this.clients = new Clients(this, loop.options, loop.settings.isFair);
    loop.clients = this.clients;
    this.applying = {
      ms: () => loop.applier.transactionMs,
      waiterOf: (sequence) => loop.forwarder.pending.get(sequence)?.waiter,
    };
    this.#incarnations = new IncarnationKeeper(loop);
    this.#history = new HistoryReader({
      writer: () => loop.writer,
      machine: () => loop.machine,
      post: (callback) => loop.options.scheduler.post(callback),
      failed: (error) => loop.fatal(new Error(error.message)),
    });
    this.#views = new CheckpointViews(loop);
    loop.snapshots = new SnapshotTransfer(loop, handlers);
    const { observer } = loop.options;
    loop.meter = observer && new Meter(loop, this, observer);
    loop.afterIteration = () => this.#afterIteration();
    const alone = isOnlyVoter(recovered.position.configuration, this.member);
    // A sole voter commits every local entry, and may have acknowledged it before the restart.
    const { logState } = recovered;
    const replayed = alone ? logState.lastIndex : logState.hardState.commit;
    const { restored } = loop.options;
    this.#servingFrom = Math.max(replayed, restored === undefined ? 0 : restored.index + 1);
  }

  start(): void {
    this.#loop.start();
    this.#incarnations.hello();
    if (this.#recovered.logState.health === 'damaged') this.#regainTrust();
  }

  get raft(): MemberReplica['raft'] {
    return this.#loop.raft;
  }

  get awaitedReadIndex(): Index {
    return this.#loop.reader.awaitedIndex;
  }

  get incarnation(): Incarnation {
    return this.#loop.forwarder.incarnation;
  }

  get state(): StateMachine {
    return this.#loop.machine;
  }

  get inContact(): boolean {
    const loop = this.#loop;
    if (loop.stopped) return false;
    return loop.contact.throughLeader(loop.raft.leader, loop.configuration, loop.nowMs);
  }

  get serving(): boolean {
    return this.#serving;
  }

  get joined(): boolean {
    const { machine, reader } = this.#loop;
    // A hello on record was applied here, so everything that was committed before it was too.
    this.#joined ||=
      reader.hasServed ||
      (this.#serving &&
        machine.members().some((one) => one.id === this.member && one.incarnation > 0));
    return this.#joined;
  }

  submit(command: Uint8Array, waiter?: CommandWaiter, unhurried = false): Sequence {
    const loop = this.#loop;
    const refusal = this.#refusal() ?? loop.forwarder.refusal() ?? this.#tooNew(command);
    if (refusal !== undefined) {
      this.#refuse(waiter, refusal);
      return 0;
    }
    loop.wake();
    const waits = unhurried && Boolean(loop.settings.deferralMs);
    const caller = waiter?.caller;
    const { nowMs, settings } = loop;
    const arrival = caller
      ? loop.arrivals.counted(caller.arrival, nowMs)
      : { ...NEVER_LATE, latestMs: nowMs };
    return loop.forwarder.submit(
      command,
      waiter,
      nowMs + settings.requestTimeoutMs,
      waits,
      arrival,
    );
  }

  get arrivals(): Arrivals {
    return this.#loop.arrivals;
  }

  cleanUp(command: Uint8Array): void {
    this.#loop.forwarder.cleanUp(command);
    this.#loop.wake();
  }

  hurry(): void {
    this.#loop.forwarder.hurry();
    this.#loop.wake();
  }

  barrier(waiter: ReadIndexWaiter): void {
    const loop = this.#loop;
    const refusal = this.#refusal();
    if (refusal !== undefined) this.#later(() => waiter.failed(refusal));
    else if (loop.reader.add(waiter, this.#deadlineMs)) loop.wake();
    else this.#refuse(waiter, new LockstepError('OVERLOADED', loop.reader.count));
  }

  renew(lease: LeaseHandle, waiter: RenewalWaiter): void {
    const loop = this.#loop;
    const refusal = this.#refusal();
    if (refusal !== undefined) this.#later(() => waiter.failed(refusal));
    else if (loop.renewals.add(lease, waiter, this.#deadlineMs)) loop.wake();
    else this.#refuse(waiter, new LockstepError('OVERLOADED', loop.renewals.count));
  }

  readHistory(references: readonly HistoryReference[], done: HistoryDone): void {
    if (this.#stopping) this.#later(() => done(new LockstepError('STOPPING'), []));
    else this.#history.read(references, done);
  }

  viewImage(done: CheckpointViewDone): void {
    if (this.#stopping) this.#later(() => done(new LockstepError('STOPPING'), NO_VIEW));
    else this.#views.open(done);
  }

  followLog(follower: LogFollower): FollowedLog {
    const loop = this.#loop;
    loop.compaction.follower = follower;
    return {
      firstIndex: () => loop.log.firstIndex(),
      // After a snapshot is installed, the state is ahead of the log until the log restarts.
      entries: (from, to, bytesMax) =>
        loop.stopped || to > loop.log.lastIndex() + 1
          ? 'compacted'
          : loop.log.entries(from, to, bytesMax),
    };
  }

  subscribe(sink: EventSink): () => void {
    return this.#loop.subscribers.add(sink);
  }

  attend(): void {
    this.#loop.attention.attend();
  }

  gossip(topic: string, payload: Uint8Array): void {
    this.#loop.gossip(topic, payload);
  }

  status(): ReplicaStatus {
    return statusOf(this.#loop);
  }

  transferLeadership(
    target: MemberId | undefined,
    done: (error: LockstepError | undefined) => void,
  ): void {
    const loop = this.#loop;
    if (this.#stopping) {
      this.#later(() => done(new LockstepError('STOPPING')));
      return;
    }
    loop.transfers.begin(target, loop.nowMs + 2 * loop.settings.electionMs, done);
    loop.wake();
  }

  finalizeLevel(done: (result: FinalizeResult) => void): void {
    const { options, rollCall } = this.#loop;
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
      this.#loop.positions.checkIncarnation(recorded);
    } catch (error) {
      this.#loop.fatal(error as Error);
    }
  }

  handOver(done: () => void): void {
    const loop = this.#loop;
    if (loop.stopped || !loop.leads) {
      done();
      return;
    }
    // To ask the next voter costs more than to wait for one whose disk is slow.
    loop.transfers.leave(loop.settings.electionMs / 2, () => loop.nowMs, done);
    loop.wake();
  }

  close(done: () => void): void {
    const loop = this.#loop;
    this.#closing = true;
    if (loop.stopped) {
      this.#later(done);
      return;
    }
    this.handOver(() => this.#stop(done));
  }

  #stop(done: () => void): void {
    const loop = this.#loop;
    if (loop.stopped) {
      this.#later(done);
      return;
    }
    loop.abandon();
    this.#views.abandon();
    loop.applier.hold(true);
    const finish = () => {
      if (loop.stopped) {
        done();
        return;
      }
      loop.stop();
      loop.options.network.close(() => {
        // Read the store only now: a snapshot installation may have switched it.
        loop.log.close(() => loop.writer.store.close(() => done()));
      });
    };
    // A batch cannot be cut in a half-applied entry. The next start replays it from the log.
    if (loop.applier.midEntry) finish();
    else loop.writer.drain(() => this.#later(finish));
  }

  get #stopping(): boolean {
    return this.#closing || this.#loop.stopped;
  }

  get #deadlineMs(): number {
    return this.#loop.nowMs + this.#loop.settings.requestTimeoutMs;
  }

  #refuse(waiter: Pick<CommandWaiter, 'failed'> | undefined, error: LockstepError): void {
    if (error.code === 'OVERLOADED') this.#loop.options.onOverload?.();
    this.#later(() => waiter?.failed(error));
  }

  #refusal(): LockstepError | undefined {
    if (this.#stopping) return new LockstepError('STOPPING');
    return this.#incarnations.ready ? undefined : new LockstepError('NOT_READY');
  }

  /** Refuses a command above the cluster's feature level. */
  #tooNew(command: Uint8Array): LockstepError | undefined {
    const { machine } = this.#loop;
    const wanted = machine.levelWanted(command);
    return wanted === 0 ? undefined : levelError(machine, wanted);
  }

  #later(callback: () => void): void {
    this.#loop.options.scheduler.post(callback);
  }

  #afterIteration(): void {
    const loop = this.#loop;
    this.#incarnations.afterIteration();
    if (this.#awaitsHello && loop.machine.lastSequence(this.member, this.incarnation) > 0) {
      this.#awaitsHello = false;
      this.#regainTrust();
    }
    this.#views.look();
    loop.meter?.afterIteration();
    const { featureLevel } = loop.machine;
    if (featureLevel !== this.#featureLevel) {
      if (this.#featureLevel !== 0) loop.options.log?.(`feature level raised to ${featureLevel}`);
      this.#featureLevel = featureLevel;
    }
    if (!this.#serving && !loop.checkpointLost) {
      this.#serving = loop.machine.appliedIndex >= this.#servingFrom;
    }
    const { inContact } = this;
    const { leader } = loop.raft;
    const { serving } = this;
    if (!inContact) loop.arrivals.disrupted(loop.nowMs);
    if (serving && inContact) this.#undone.check(this);
    const { configuration } = loop;
    const same = inContact === this.#inContact && leader === this.#leader;
    const reported = serving === this.#servingReported && configuration === this.#configuration;
    if (same && reported) return;
    this.#configuration = configuration;
    this.#inContact = inContact;
    this.#leader = leader;
    this.#servingReported = serving;
    loop.subscribers.changed();
  }

  /**
   * A damaged log is trusted again once everything the leader had committed is applied, including
   * this process's `hello`. The hello comes after any entry that an earlier process acknowledged,
   * which a leader may still count.
   */
  #regainTrust(): void {
    readIndex(this, {
      reached: () => {
        const { machine, forwarder } = this.#loop;
        if (machine.lastSequence(this.member, forwarder.incarnation) === 0) {
          this.#awaitsHello = true;
          return;
        }
        this.#recovered.trust.mayVote = true;
        this.#loop.log.repaired();
      },
      failed: () => {
        if (!this.#stopping) this.#regainTrust();
      },
    });
  }
}
