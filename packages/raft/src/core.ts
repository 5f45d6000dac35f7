import { invariant, type MemberId, NO_MEMBER, type Term } from '@lockstep/model';
import { validateConfig } from './config.ts';
import type { RaftConfig, Role, VoteRequest } from './contract.ts';
import type { Leadership } from './leadership.ts';
import { RaftLog } from './log.ts';
import { Membership } from './membership.ts';
import { Outbox } from './outbox.ts';
import { ForwardedReads } from './read-index.ts';
import { Tracer } from './trace.ts';

/** A `conditional` vote is granted, but counts only if the election is unanimous. */
export type Vote = 'granted' | 'conditional' | 'refused';

/** Votes received in one round of an election. */
export interface Candidacy {
  /** Names this round in requests; answers to another round are dropped. */
  readonly campaign: number;
  readonly preVote: boolean;
  /** The former leader asked for this election, so leases need no grace. */
  readonly transfer: boolean;
  readonly votes: Map<MemberId, Vote>;
}

/** The state of one member (Raft figure 2). Only the files of the roles change it. */
export class Core {
  readonly config: RaftConfig;
  readonly id: MemberId;
  readonly log: RaftLog;
  readonly membership: Membership;
  readonly outbox = new Outbox();
  readonly forwardedReads = new ForwardedReads();
  readonly tracer: Tracer | undefined;
  /** Term at the start of this process: an earlier process made no promise in a later one. */
  readonly termAtStart: Term;
  role: Role = 'follower';
  candidacy: Candidacy | undefined;
  leadership: Leadership | undefined;
  /** Number of this process's last election round. */
  campaigns = 0;
  electionElapsed = 0;
  electionTimeout = 0;
  /**
   * The range from which the current timeout was drawn. A member waits this many further ticks for
   * each voter that is preferred to it.
   */
  timeoutSpan = 0;
  /** The leader's connection is lost, so this member no longer shields it from elections. */
  leaderSuspect = false;
  /** Ticks before the next round is repeated, after losing the leader's connection. Otherwise 0. */
  hasteTicks = 0;
  /** Newest read round of the leader that this member has confirmed in this term. */
  roundAnswered = 0;
  /** Newest index whose acknowledgement was given or waits for the disk, in this term. */
  promisedIndex = 0;
  /** Newest index in a durable notice of this term's leader. */
  leaderDurable = 0;
  #term: Term;
  #vote: MemberId;
  #leader: MemberId = NO_MEMBER;
  /** The leader seen in this term, kept after it is lost, to assert that there is no second. */
  #leaderOfTerm: MemberId = NO_MEMBER;

  constructor(config: RaftConfig) {
    validateConfig(config);
    this.config = config;
    this.id = config.id;
    const { hardState, configuration, applied } = config.log.initialState();
    this.#term = hardState.term;
    this.#vote = hardState.vote;
    this.log = new RaftLog(config.log, hardState.commit, applied);
    this.membership = new Membership(configuration);
    // Only an installed snapshot can have a later term than the hard state. A member that crashed
    // at that point had promised nothing in that term.
    this.enterTerm(Math.max(hardState.term, this.log.lastTerm));
    this.termAtStart = this.#term;
    this.resetElectionTimer();
    if (config.trace !== undefined) this.tracer = new Tracer(this, config.trace);
    this.outbox.tracer = this.tracer;
    this.tracer?.event('InitState');
  }

  get term(): Term {
    return this.#term;
  }

  get vote(): MemberId {
    return this.#vote;
  }

  get leader(): MemberId {
    return this.#leader;
  }

  /** Enters a later term; only this clears the vote. */
  enterTerm(term: Term): void {
    if (term === this.#term) return;
    invariant(term > this.#term, () => `term goes back from ${this.#term} to ${term}`);
    this.#term = term;
    this.#vote = NO_MEMBER;
    this.#leaderOfTerm = NO_MEMBER;
    this.roundAnswered = 0;
    this.promisedIndex = 0;
    this.leaderDurable = 0;
  }

  /** Votes once per term (Raft §5.2). */
  voteFor(id: MemberId): void {
    invariant(
      this.#vote === NO_MEMBER || this.#vote === id,
      () => `second vote in term ${this.#term}: ${this.#vote}, then ${id}`,
    );
    this.#vote = id;
  }

  /** Reads forwarded to a former leader will not be answered any more. */
  setLeader(id: MemberId): void {
    if (id !== NO_MEMBER) this.hasteTicks = 0;
    if (id === this.#leader) return;
    if (id !== NO_MEMBER) {
      invariant(
        this.#leaderOfTerm === NO_MEMBER || this.#leaderOfTerm === id,
        () => `two leaders in term ${this.#term}: ${this.#leaderOfTerm} and ${id}`,
      );
      this.#leaderOfTerm = id;
    }
    this.#leader = id;
    for (const context of this.forwardedReads.takeAll()) this.outbox.dropRead(context);
  }

  /** Randomised per attempt, so that split votes are rare and end soon (Raft §5.2). */
  resetElectionTimer(ticks = this.config.electionTicks): void {
    this.electionElapsed = 0;
    this.electionTimeout = ticks + (this.config.random() % ticks);
    this.timeoutSpan = ticks;
    this.leaderSuspect = false;
  }

  heardLeader(): void {
    if (this.leaderSuspect) this.resetElectionTimer();
    else this.electionElapsed = 0;
  }

  /**
   * Whether this member believes in a live leader, and so ignores vote requests (thesis §4.2.3).
   * Always true on a leader, since it steps down without a quorum.
   */
  get sticky(): boolean {
    if (this.role === 'leader') return true;
    if (this.#leader === NO_MEMBER || this.leaderSuspect) return false;
    return this.electionElapsed < this.config.electionTicks;
  }

  get mayVote(): boolean {
    return this.config.mayVote();
  }

  isUpToDate(request: VoteRequest): boolean {
    return this.log.isUpToDate(request.lastIndex, request.lastTerm);
  }
}
