import { type Index, invariant, type MemberId, NO_MEMBER, type Term } from '@lockstep/model';
import type {
  ConfChange,
  Configuration,
  Entry,
  Message,
  ProposeResult,
  RaftConfig,
  RaftStatus,
  ReadContext,
  Ready,
  RecoveringRaft,
  Role,
  SnapshotMeta,
} from './contract.ts';
import { Core } from './core.ts';
import { distrustQuorum, expedite, releaseDeferred } from './deferral.ts';
import { campaign, electionTimeout } from './election.ts';
import { becomeFollower, forwardRead, installSnapshot } from './follower.ts';
import {
  followConfiguration,
  propose,
  proposeConfiguration,
  readOnLeader,
  tickLeader,
} from './leader.ts';
import { commitNoticed } from './notice.ts';
import { type RaftOptions, withDefaults } from './options.ts';
import { Readiness } from './ready.ts';
import { RULES } from './rules.ts';
import { step } from './step.ts';
import { beginTransfer, forwardTransfer } from './transfer.ts';

/** Creates a member from its log. It starts as a follower (Raft §5.2). */
export function createRaft(options: RaftOptions): RecoveringRaft {
  return new Member(withDefaults(options));
}

/** Checks arguments and dispatches to the current role. */
class Member implements RecoveringRaft {
  readonly #core: Core;
  readonly #readiness: Readiness;

  constructor(config: RaftConfig) {
    this.#core = new Core(config);
    this.#readiness = new Readiness(this.#core);
  }

  get role(): Role {
    return this.#core.role;
  }

  get leader(): MemberId {
    return this.#core.leader;
  }

  get term(): Term {
    return this.#core.term;
  }

  get lastIndex(): Index {
    return this.#core.log.lastIndex;
  }

  get commit(): Index {
    return this.#core.log.commit;
  }

  get deferring(): boolean {
    return this.#core.leadership?.deferring === true;
  }

  sendDeferred(): void {
    const { leadership } = this.#core;
    if (leadership !== undefined) releaseDeferred(leadership);
  }

  reportSlowQuorum(): void {
    const { leadership } = this.#core;
    if (leadership !== undefined) distrustQuorum(this.#core, leadership);
  }

  awaitedBy(id: MemberId): void {
    const { leadership, log } = this.#core;
    if (leadership !== undefined) expedite(leadership, id, log.lastIndex);
  }

  tick(): void {
    const core = this.#core;
    if (core.leadership !== undefined) {
      tickLeader(core, core.leadership);
      return;
    }
    if (core.forwardedReads.size > 0) {
      const expired = core.forwardedReads.expire(core.config.electionTicks);
      for (const context of expired) core.outbox.dropRead(context);
    }
    if (++core.electionElapsed >= core.electionTimeout) electionTimeout(core);
  }

  step(message: Message): void {
    step(this.#core, message);
  }

  propose(data: readonly Uint8Array[]): ProposeResult {
    return propose(this.#core, data);
  }

  proposeConfiguration(data: Uint8Array): ProposeResult {
    return proposeConfiguration(this.#core, data);
  }

  applyConfiguration(change: ConfChange | undefined): Configuration {
    const core = this.#core;
    if (change !== undefined) {
      core.membership.changeTo(change.configuration);
      core.tracer?.event('ApplyConfChange');
      if (core.leadership !== undefined) followConfiguration(core, core.leadership);
    }
    return core.membership.configuration;
  }

  readIndex(context: ReadContext): void {
    const core = this.#core;
    invariant(
      context.member === core.id,
      () => `read context of member ${context.member}: ${RULES.readContext}`,
    );
    if (core.leadership !== undefined) readOnLeader(core, core.leadership, context, core.id);
    else forwardRead(core, context);
  }

  campaign(): void {
    campaign(this.#core, 'pre-vote');
  }

  transferLeader(to: MemberId): void {
    const core = this.#core;
    if (core.leadership !== undefined) beginTransfer(core, core.leadership, to);
    else forwardTransfer(core, to);
  }

  leaderLinkLost(ticks: number): void {
    const core = this.#core;
    if (core.role !== 'follower' || core.leader === NO_MEMBER) return;
    invariant(ticks > 0, `leaderLinkLost within ${ticks} ticks: ticks must be positive`);
    core.leaderSuspect = true;
    core.hasteTicks = ticks;
    const soon = core.electionElapsed + 1 + (core.config.random() % ticks);
    if (soon >= core.electionTimeout) return;
    core.electionTimeout = soon;
    core.timeoutSpan = ticks;
  }

  reportAlive(id: MemberId): void {
    const core = this.#core;
    const peer = core.leadership?.of(id);
    if (peer !== undefined) peer.active = true;
    // After a lost connection, only a message shows that the member still leads.
    else if (id === core.leader && !core.leaderSuspect) core.heardLeader();
  }

  reportUnreachable(id: MemberId): void {
    const { leadership } = this.#core;
    const peer = leadership?.of(id);
    // Appends in flight are probably lost; go back to asking.
    if (peer?.state === 'replicate' && id !== this.#core.id) {
      peer.becomeProbe(peer.match + 1);
      // The next heartbeat response, or a late acknowledgement, starts the probing.
      peer.probeSent = true;
    }
  }

  reportSnapshot(id: MemberId): void {
    const { leadership, log } = this.#core;
    const peer = leadership?.of(id);
    if (peer?.state !== 'snapshot') return;
    // Probe at the start of our log, also after a failure: a member whose acknowledgements were
    // lost may have applied that much already, and then refuses every snapshot.
    peer.becomeProbe(log.firstIndex);
    // Wait for its acknowledgement. If that is lost, a heartbeat response resumes probing.
    peer.probeSent = true;
  }

  snapshotInstalled(meta: SnapshotMeta): void {
    const core = this.#core;
    // A snapshot travels outside of Raft, so it can be the first news of a later term.
    if (meta.term > core.term) becomeFollower(core, meta.term, NO_MEMBER);
    const { leadership, log } = core;
    if (leadership !== undefined) {
      const held = log.term(meta.index);
      invariant(
        held === meta.term,
        () =>
          `leader installs ${meta.index} of term ${meta.term}, its log has term ${held}: ` +
          RULES.leaderSnapshot,
      );
    } else if (core.role !== 'follower') becomeFollower(core, core.term, NO_MEMBER);
    installSnapshot(core, meta);
    // The sender may have committed entries of this term on a notice.
    leadership?.committed(log.commit);
    if (leadership !== undefined) followConfiguration(core, leadership);
    this.#readiness.applied(meta.index);
  }

  abstainThrough(term: Term): void {
    const core = this.#core;
    const { role, leader } = core;
    invariant(
      role === 'follower' && leader === NO_MEMBER,
      `${role} of ${leader} abstains: ${RULES.recoverFirst}`,
    );
    core.enterTerm(term);
    // A vote for itself refuses every candidate, and elects no one: a campaign begins a new term.
    if (core.vote === NO_MEMBER) core.voteFor(core.id);
  }

  restore(entries: readonly Entry[]): void {
    const { log, term, role, leader } = this.#core;
    const last = entries.at(-1)?.term ?? 0;
    invariant(
      role === 'follower' && leader === NO_MEMBER,
      `${role} of ${leader} restores entries: ${RULES.recoverFirst}`,
    );
    invariant(last <= term, `entry of term ${last} is restored in term ${term}`);
    log.appendMissing(entries);
  }

  appendDone(sequence: number): void {
    this.#readiness.appendDone(sequence);
    commitNoticed(this.#core);
  }

  appliedTo(index: Index): void {
    this.#core.log.appliedTo(index);
    this.#readiness.applied(index);
  }

  compacted(firstIndex: Index): void {
    const { applied } = this.#core.log;
    invariant(
      firstIndex - 1 <= applied,
      () => `log begins at ${firstIndex}, applied is ${applied}: ${RULES.compactApplied}`,
    );
  }

  logAvailable(): void {
    this.#readiness.logAvailable();
    const { leadership } = this.#core;
    if (leadership === undefined) return;
    for (const peer of leadership.peers) peer.awaitingLog = false;
    leadership.appendsDue = true;
  }

  hasReady(): boolean {
    return this.#readiness.has;
  }

  ready(): Ready {
    return this.#readiness.take();
  }

  status(): RaftStatus {
    const { id, term, vote, role, leader, log, membership, leadership, config } = this.#core;
    const pending = Math.max(leadership?.termStart ?? 0, leadership?.configurationIndex ?? 0);
    return {
      id,
      term,
      vote,
      role,
      leader,
      commit: log.commit,
      lastIndex: log.lastIndex,
      lastTerm: log.term(log.lastIndex) ?? 0,
      stableIndex: log.stableIndex,
      applied: log.applied,
      transferTarget: leadership?.transferTarget ?? NO_MEMBER,
      configuration: membership.configuration,
      pendingConfigurationIndex: pending > log.applied ? pending : 0,
      peers: (leadership?.peers ?? []).map((peer) => ({
        id: peer.id,
        match: peer.match,
        next: peer.next,
        state: peer.state,
        recentlyActive: peer.recentlyActive,
        priority: config.priorityOf?.(peer.id) ?? 0,
      })),
    };
  }
}
