import {
  every,
  invariant,
  LATE_MS,
  type MemberId,
  NO_MEMBER,
  probe,
  type Timer,
} from '@lockstep/model';
import type { Ready } from '@lockstep/raft';
import { isBelowFloor } from '../leader/feature-level.ts';
import { hastenFirstElection } from '../leader/first-election.ts';
import { ApplyLag } from '../requests/apply-lag.ts';
import { BusyHeartbeats } from './busy-heartbeats.ts';
import { DeferralTimer } from './deferral-timer.ts';
import { type LoopInputs, Parts, type Startup } from './parts.ts';
import { PeerInput } from './peer-input.ts';

const onlySends = (ready: Ready): boolean =>
  ready.soft === undefined &&
  ready.append?.mustSync !== true &&
  ready.committed.length + ready.readStates.length + ready.readsDropped.length === 0;

/**
 * A member's loop. Inputs only enqueue work and wake it. Each iteration steps the inputs, ticks,
 * gathers commands, takes the engine's work, sends one frame per peer, appends to the log and
 * applies for one time slice.
 *
 * Invariants:
 * - Iterations never overlap or nest. `wake` only schedules one, and work that an iteration leaves
 *   over schedules the next. A durable append is the one input that may not wait: see `logged`.
 * - A message that must hold after a crash, such as a vote or an acknowledgement of entries, is
 *   sent only after its append is durable (`#stepAppended`). That includes messages to this member
 *   itself. Other messages leave before the append, so that the members' disks work in parallel.
 * - Entries are applied in log order, and only when they are committed and durable on this member.
 * - A read is answered only after the state machine has applied its read index.
 * - This member advances cluster time only while it leads and has contact with a quorum.
 * - While a damaged log waits for peers (`pausedFor`), the engine does not tick, and nothing is
 *   appended or applied.
 * - An exception in an iteration stops the member, because its state may be half changed.
 */
export class Loop implements LoopInputs {
  readonly parts: Parts;
  /** Called at the end of each iteration: serving, contact or leader may have changed. */
  afterIteration: () => void = () => {};
  /** Called after apply, and before the reads that waited for it complete. */
  beforeReads: () => void = () => {};
  stopped = false;
  readonly #input: PeerInput;
  readonly #deferrals: DeferralTimer;
  readonly #heartbeats: BusyHeartbeats;
  readonly #lag = new ApplyLag({
    gossip: (name, payload) => {
      this.#behindMs = this.parts.nowMs;
      this.parts.gossip(name, payload);
    },
    slowDown: (ms) => {
      this.#behindMs = this.parts.nowMs;
      this.parts.clients?.slowDown(ms);
    },
  });
  /** When this member or another last reported that its apply is behind. */
  #behindMs = Number.NEGATIVE_INFINITY;
  #posted = false;
  #isIterating = false;
  #applyDueMs = 0;
  #idlenessDueMs = 0;
  #tickDue = false;
  #tickTimer: Timer | undefined;

  constructor(startup: Startup) {
    this.parts = new Parts(this, startup);
    this.#input = new PeerInput(this.parts, this.#lag);
    this.#deferrals = new DeferralTimer(this.parts);
    this.#heartbeats = new BusyHeartbeats(this.parts);
  }

  start(): void {
    const { parts } = this;
    if (parts.checkpointLost) parts.applier.setPaused(true);
    parts.repair.start();
    parts.membership.updatePeers(parts.configuration);
    parts.options.network.start(this.#input);
    hastenFirstElection(parts);
    this.#startTicks();
    this.#heartbeats.start();
    this.wake();
  }

  wake(): void {
    if (this.#posted || this.stopped) return;
    this.#posted = true;
    this.parts.options.scheduler.post(this.#drain);
  }

  stop(): void {
    const { parts } = this;
    this.stopped = true;
    this.#tickTimer?.cancel();
    parts.gatherer.stop();
    parts.arrivals.stop();
    this.#deferrals.stop();
    this.#heartbeats.stop();
    parts.writer.close();
    parts.snapshots.close();
    parts.scrubber.close();
  }

  fatal(error: Error): void {
    const { parts } = this;
    if (this.stopped) return;
    probe('fatal');
    this.stop();
    parts.options.network.close(() => {});
    parts.options.scheduler.post(() => parts.abandon());
    parts.options.onFatal(error);
  }

  /** A stall of any length counts as one tick. */
  #startTicks(): void {
    const { parts } = this;
    const { tickMs } = parts.settings;
    let dueMs = parts.nowMs + tickMs;
    this.#tickTimer = every(parts.options.clock, tickMs, () => {
      const { nowMs } = parts;
      this.#tickDue = true;
      parts.stalls.note(nowMs - dueMs, nowMs);
      dueMs = nowMs + tickMs;
      this.wake();
    });
  }

  readonly #drain = (): void => {
    this.#posted = false;
    this.#run(this.#iterate);
  };

  /**
   * The log has written all that it was given. Unless an iteration is due anyway, the messages that
   * waited for that leave at once. A lone write thus takes one iteration at each member, not two.
   */
  logged(): void {
    if (this.#posted || this.#isIterating || this.parts.pausedFor !== undefined) this.wake();
    else this.#run(this.#acknowledge);
  }

  #run(step: (this: Loop) => void): void {
    if (this.stopped) return;
    this.#isIterating = true;
    try {
      step.call(this);
    } catch (error) {
      this.fatal(error as Error);
    }
    this.#isIterating = false;
  }

  #acknowledge(): void {
    const { nowMs } = this.parts;
    this.#stepAppended(nowMs);
    if (this.#replicate(nowMs)) this.wake();
  }

  /** Takes the engine's work, and sends its messages. True if there was any other work. */
  #replicate(nowMs: number): boolean {
    const { parts } = this;
    const { engine } = parts;
    let hasOtherWork = false;
    if (!parts.trust.mayVote) parts.repair.checkCampaign();
    while (engine.hasReady()) {
      const ready = engine.ready();
      this.#work(ready, nowMs);
      hasOtherWork ||= !onlySends(ready);
    }
    this.#flush(nowMs);
    this.#deferrals.arm(nowMs);
    return hasOtherWork;
  }

  #iterate(): void {
    const { parts } = this;
    const { engine, nowMs } = parts;
    parts.arrivals.beat(nowMs, parts.machine.appliedIndex);
    parts.clients?.startsWork();
    this.#heartbeats.iterates(nowMs);
    this.#stepAppended(nowMs);
    this.#input.step(nowMs);
    const { pausedFor } = parts;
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
    parts.positions.compareHistories();
    parts.clusterClock.advance(nowMs, parts.quorumLive(nowMs));
    if (this.#tickDue) this.#tick(nowMs);
    parts.gatherer.followLeader(nowMs);
    parts.gatherer.gather(nowMs);
    parts.reader.ask(engine);
    this.#deferrals.release(nowMs);
    this.#replicate(nowMs);
    parts.appender.write();
    const applied = parts.machine.appliedIndex;
    const more = !this.#postponesApply(nowMs) && this.#heartbeats.during(parts.applier);
    const { appliedIndex } = parts.machine;
    if (appliedIndex > applied) {
      engine.appliedTo(appliedIndex);
      parts.log.setApplied(appliedIndex, parts.configuration);
      if (parts.forwarder.reports.isUrgent) this.wake();
    }
    // Reporting a lag slows the clients of all members. Do not report one if apply only waits for
    // the disk, or if no client here would notice it.
    const isBehind = more && Boolean(parts.clients?.count);
    this.#lag.update(appliedIndex, isBehind ? parts.applier.waiting : 0, nowMs);
    this.beforeReads();
    if (!isBelowFloor(parts.machine)) parts.reader.applied(appliedIndex);
    parts.transfers.settle(nowMs);
    this.afterIteration();
    this.#updateIdleness(nowMs);
    if (more) this.#applyDueMs = 0;
    if (more || engine.hasReady()) this.wake();
  }

  /** Asking every subscriber is costly, and an idle member's events may be this late anyway. */
  #updateIdleness(nowMs: number): void {
    const { settings, idleMembers, subscribers } = this.parts;
    if (!settings.deferralMs || nowMs < this.#idlenessDueMs) return;
    this.#idlenessDueMs = nowMs + settings.deferralMs;
    idleMembers.update(subscribers.listening, nowMs);
  }

  /**
   * A follower on which no client waits applies only once per `deferralMs`, so that applying does
   * not delay its acknowledgements. Nothing stays unapplied: it postpones only while its log has
   * uncommitted entries, and their commit starts another iteration.
   */
  #postponesApply(nowMs: number): boolean {
    const { engine, forwarder, reader, renewals, settings, idleMembers } = this.parts;
    const mayWait =
      idleMembers.idle && engine.role === 'follower' && engine.commit < engine.lastIndex;
    if (mayWait && nowMs < this.#applyDueMs) {
      if (forwarder.pending.count + reader.count + renewals.count === 0) return true;
    }
    this.#applyDueMs = nowMs + (settings.deferralMs ?? 0);
    return false;
  }

  /** Reports durable appends to the engine, and releases the messages that waited for them. */
  #stepAppended(nowMs: number): void {
    const { parts } = this;
    for (const { sequence, after } of parts.appender.take()) {
      parts.engine.appendDone(sequence);
      parts.meter?.logged(sequence, nowMs);
      for (const message of after) {
        if (message.to === parts.settings.member) parts.engine.step(message);
        else parts.outbox.add(message.to, message);
      }
    }
  }

  #tick(nowMs: number): void {
    const { parts } = this;
    this.#tickDue = false;
    const { engine } = parts;
    engine.tick();
    parts.appender.tick();
    parts.leaderHealth.tick();
    this.#expireRequests(nowMs);
    parts.rollCall.tick(nowMs);
    parts.snapshots.tick(nowMs);
    parts.scrubber.tick(nowMs);
    parts.membership.follow(nowMs);
    parts.progress.tick(parts.machine.appliedIndex);
    const check = parts.hashChecks.tick();
    if (check !== undefined) parts.proposer.takeOwn(check);
    if (!parts.leads) return;
    parts.membership.tick(nowMs);
    parts.duties.tick(parts, nowMs);
  }

  #expireRequests(nowMs: number): void {
    const { parts } = this;
    const { electionMs, requestTimeoutMs } = parts.settings;
    const deadlineMs = Math.min(parts.forwarder.firstDeadlineMs, parts.reader.firstDeadlineMs);
    // While a member applies a backlog, requests only wait behind other requests.
    const sinceMs = Math.max(deadlineMs - requestTimeoutMs, this.#behindMs);
    if (nowMs - sinceMs > LATE_MS) parts.arrivals.disrupted(nowMs);
    parts.forwarder.tick(nowMs, electionMs, requestTimeoutMs);
    parts.clients?.timeOut(parts.forwarder.stalledSinceMs, requestTimeoutMs);
    parts.renewals.tick(nowMs, electionMs);
    parts.reader.tick(nowMs);
  }

  #work(ready: Ready, nowMs: number): void {
    const { parts } = this;
    invariant(parts.pausedFor === undefined, 'the engine runs while its log is being repaired');
    parts.meter?.work(ready, nowMs);
    let timesSentTo: MemberId = NO_MEMBER;
    for (const message of ready.messages) {
      if (message.kind === 'read-index-response' && message.to !== timesSentTo) {
        timesSentTo = message.to;
        const { clusterMs, wallMs } = parts.leaderTimes;
        parts.outbox.add(message.to, { kind: 'times', clusterMs, wallMs });
      }
      parts.outbox.add(message.to, message);
    }
    if (ready.append !== undefined) parts.appender.add(ready.append);
    const entries = ready.append?.entries;
    if (entries?.length) {
      parts.idleMembers.appended(entries, nowMs);
      parts.changes.appended(
        entries[0]!.index,
        entries.at(-1)!.index,
        parts.machine.appliedIndex,
        nowMs,
      );
    }
    if (ready.committed.length > 0) {
      const { index } = ready.committed.at(-1)!;
      invariant(index <= parts.engine.commit, 'the engine delivers an uncommitted entry');
      invariant(index <= parts.log.lastIndex(), 'the engine delivers an entry that is not durable');
      parts.applier.push(ready.committed);
    }
    if (ready.readStates.length + ready.readsDropped.length > 0) this.#answerReads(ready);
    for (const member of ready.snapshotsNeeded) parts.snapshots.needed(member);
    if (ready.soft === undefined) return;
    if (ready.soft.leader !== NO_MEMBER) parts.reader.leaderAppeared(parts.engine.commit);
    parts.gatherer.followLeader(nowMs);
  }

  #answerReads({ readStates, readsDropped }: Ready): void {
    const { parts } = this;
    for (const state of readStates) parts.reader.state(state, parts.leaderTimes);
    for (const context of readsDropped) parts.reader.drop(context);
  }

  #flush(nowMs: number): void {
    const { positions, outbox, links } = this.parts;
    positions.send(nowMs);
    if (outbox.hasGossip) outbox.addGossip(links.keys());
    outbox.flush(nowMs);
  }
}
