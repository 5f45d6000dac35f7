import { invariant, type MemberId, NO_MEMBER, probe } from '@lockstep/model';
import type { VoteRequest, VoteResponse } from './contract.ts';
import type { Core, Vote } from './core.ts';
import { becomeFollower } from './follower.ts';
import { becomeLeader } from './leader.ts';
import { quorumVote, unanimousVote, type VoteResult } from './quorum.ts';

export type CampaignKind = 'pre-vote' | 'last-resort' | 'transfer';

/** The most extra timeouts for which a member lets others campaign first. */
const PATIENCE_MAX = 3;
const INSTEAD_TICKS = 3;

/**
 * A voter campaigns once preferred voters have had their chance. A non-voter does so only after a
 * long time without a leader: it may have just been a voter and hold the newest log, while the
 * others do not know yet that they may elect without it. It still needs a quorum of voters, and
 * then transfers leadership to one of them.
 */
export function electionTimeout(core: Core): void {
  const { electionElapsed, electionTimeout: timeout, config } = core;
  if (core.membership.isVoter(core.id)) {
    if (electionElapsed >= timeout + patience(core) * core.timeoutSpan) campaign(core, 'pre-vote');
  } else if (electionElapsed >= timeout + PATIENCE_MAX * config.electionTicks) {
    campaign(core, 'last-resort');
  }
}

/** For how many windows of timeouts this member lets others go first. */
function patience(core: Core): number {
  if (lags(core)) return PATIENCE_MAX;
  const { priorityOf } = core.config;
  if (priorityOf === undefined) return 0;
  const own = priorityOf(core.id);
  let preferred = 0;
  for (const id of core.membership.voters) if (priorityOf(id) > own) preferred++;
  return Math.min(preferred, PATIENCE_MAX);
}

/** True if this member has so much to apply that it could not serve for a while. */
function lags(core: Core): boolean {
  const { applyLagMax } = core.config;
  return applyLagMax !== undefined && core.log.commit - core.log.applied > applyLagMax;
}

/**
 * Starts an election round if this member is a voter (except as the last resort) and knows the
 * newest committed configuration. A member with a damaged log must win a unanimous pre-vote, so it
 * never campaigns for a transfer or as the last resort.
 */
export function campaign(core: Core, kind: CampaignKind): void {
  if (core.role === 'leader') return;
  if (core.role === 'candidate') probe('election without result');
  core.resetElectionTimer(takeRoundTicks(core));
  if (kind !== 'last-resort' && !core.membership.isVoter(core.id)) return;
  if (!mayLead(core) || (kind !== 'pre-vote' && !core.mayVote)) return;
  if (kind === 'transfer' && lags(core)) return;
  if (kind === 'last-resort') probe('election of last resort');
  if (kind === 'transfer') probe('election at the wish of the leader');
  if (kind === 'transfer') becomeCandidate(core, true);
  else becomePreCandidate(core);
  const { candidacy } = core;
  if (candidacy === undefined || (candidacy.preVote && decide(core))) return;
  requestVotes(core);
}

/**
 * Members that lose the leader's connection campaign within a few ticks, so they split the vote
 * more often. That must not cost a whole timeout. Rounds double in length, to allow for slow disks.
 */
function takeRoundTicks(core: Core): number {
  const { hasteTicks, config } = core;
  if (hasteTicks === 0 || 2 * hasteTicks > config.electionTicks) return config.electionTicks;
  core.hasteTicks *= 2;
  return hasteTicks;
}

function mayLead(core: Core): boolean {
  const { log, config } = core;
  if (log.snapshotPending || !config.mayCampaign()) return false;
  if (log.lastEntry() === 'pending') return false;
  return log.hasUnappliedConfiguration() === false;
}

/**
 * Pre-vote (thesis §9.6) asks whether a majority would vote for this member. Term and vote do not
 * change, so a member that was cut off disturbs no leader.
 */
function becomePreCandidate(core: Core): void {
  core.role = 'pre-candidate';
  core.setLeader(NO_MEMBER);
  const votes = new Map([[core.id, core.mayVote ? 'granted' : 'conditional'] as const]);
  core.candidacy = { campaign: ++core.campaigns, preVote: true, transfer: false, votes };
  core.tracer?.event('BecomePreCandidate');
}

/** Raft §5.2. The candidate's own vote counts only once it is durable. */
function becomeCandidate(core: Core, transfer: boolean): void {
  invariant(core.leadership === undefined, 'a leader becomes a candidate');
  core.enterTerm(core.term + 1);
  core.role = 'candidate';
  core.setLeader(NO_MEMBER);
  core.voteFor(core.id);
  const number = ++core.campaigns;
  core.candidacy = { campaign: number, preVote: false, transfer, votes: new Map() };
  core.tracer?.event('BecomeCandidate');
  core.outbox.promise({
    kind: 'vote-response',
    from: core.id,
    to: core.id,
    term: core.term,
    preVote: false,
    reject: false,
    conditional: !core.mayVote,
    incarnation: core.config.incarnation,
    campaign: number,
  });
}

/**
 * Requests announce the last entry, so they wait until it, the term and the vote are durable.
 * Otherwise a vote could be granted for entries that a crash then loses.
 */
function requestVotes(core: Core): void {
  const { candidacy, log } = core;
  if (candidacy === undefined) return;
  for (const to of core.membership.voters) {
    if (to === core.id) continue;
    core.outbox.promise({
      kind: 'vote',
      from: core.id,
      to,
      term: candidacy.preVote ? core.term + 1 : core.term,
      preVote: candidacy.preVote,
      transfer: candidacy.transfer,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      incarnation: core.config.incarnation,
      campaign: candidacy.campaign,
    });
  }
}

/** Handles a pre-vote or vote request, by the same rule in every role (Raft §5.2, §5.4.1). */
export function handleVoteRequest(core: Core, request: VoteRequest): void {
  if (request.term > core.term) {
    // While a leader is alive, others cannot force an election (thesis §4.2.3).
    if (core.sticky && !request.transfer) {
      probe('vote refused for the sake of a live leader');
      return;
    }
    if (!request.preVote) becomeFollower(core, request.term, NO_MEMBER);
  }
  if (request.preVote) {
    const granted = request.term > core.term && core.isUpToDate(request);
    // A grant carries the requested term. A refusal carries ours, which the requester adopts.
    respond(core, request, granted ? request.term : core.term, !granted);
    if (!granted && request.term > core.term) campaignInstead(core);
    return;
  }
  const granted = request.term === core.term && canVoteFor(core, request);
  if (granted) {
    if (core.vote === request.from) probe('vote given a second time to the same');
    if (core.role !== 'follower') becomeFollower(core, core.term, NO_MEMBER);
    core.voteFor(request.from);
    core.electionElapsed = 0;
  }
  respond(core, request, core.term, !granted);
}

/**
 * Both members have lost their leader, and the requester's log is older. Deferred entries make that
 * common, so this member campaigns without waiting for its timer. With more than three voters
 * others may do the same, and a few random ticks keep them apart. A pre-candidate asks again,
 * because its first request was ignored if the requester still had a leader then.
 */
function campaignInstead(core: Core): void {
  if (core.config.isIdle === undefined) return;
  if (core.role === 'pre-candidate' && mayLead(core)) {
    probe('pre-candidate asks again');
    requestVotes(core);
  }
  if (core.leader === NO_MEMBER || lags(core) || !core.membership.isVoter(core.id)) return;
  probe('election in place of a member with an older log');
  if (core.membership.voters.size <= 3) campaign(core, 'pre-vote');
  else {
    const soon = core.electionElapsed + 1 + (core.config.random() % INSTEAD_TICKS);
    core.electionTimeout = Math.min(core.electionTimeout, soon);
  }
}

/** The log is compared each time; an earlier vote proves nothing about this request. */
function canVoteFor(core: Core, request: VoteRequest): boolean {
  if (core.vote !== NO_MEMBER && core.vote !== request.from) return false;
  if (core.vote === NO_MEMBER && core.leader !== NO_MEMBER) return false;
  return core.isUpToDate(request);
}

function respond(core: Core, request: VoteRequest, term: number, reject: boolean): void {
  core.outbox.promise({
    kind: 'vote-response',
    from: core.id,
    to: request.from,
    term,
    preVote: request.preVote,
    reject,
    conditional: !reject && !core.mayVote,
    incarnation: request.incarnation,
    campaign: request.campaign,
  });
}

/** Counts a vote only if it is for this round and this process. */
export function handleVoteResponse(core: Core, response: VoteResponse): void {
  const { candidacy } = core;
  if (candidacy === undefined || response.campaign !== candidacy.campaign) return;
  if (response.incarnation !== core.config.incarnation) {
    probe('vote for a former life dropped');
    return;
  }
  if (response.preVote !== candidacy.preVote) return;
  if (!candidacy.votes.has(response.from)) candidacy.votes.set(response.from, voteOf(response));
  decide(core);
}

function voteOf(response: VoteResponse): Vote {
  if (response.reject) return 'refused';
  if (response.conditional) probe('conditional vote received');
  return response.conditional ? 'conditional' : 'granted';
}

/**
 * An election needs a majority of unconditional votes, or all votes. If all grant, the candidate's
 * log is as new as that of any voter that still holds a committed entry. A forgotten vote is safe
 * too: its recipient remembers the term and refuses. A candidate with a damaged log always needs
 * all votes, since it may already have led the term that it asks for.
 */
function tally(core: Core, votes: ReadonlyMap<MemberId, Vote>): VoteResult {
  const { configuration } = core.membership;
  const all = unanimousVote(configuration, (id) => {
    const vote = votes.get(id);
    return vote === undefined ? undefined : vote !== 'refused';
  });
  if (all === 'won' || votes.get(core.id) === 'conditional') return all;
  const trusted = quorumVote(configuration, (id) => {
    const vote = votes.get(id);
    return vote === undefined ? undefined : vote === 'granted';
  });
  return trusted === 'lost' ? all : trusted;
}

/** True when the round is over. */
function decide(core: Core): boolean {
  const { candidacy } = core;
  if (candidacy === undefined) return true;
  const result = tally(core, candidacy.votes);
  if (result === 'pending') return false;
  if (result === 'lost') {
    probe('election lost');
    becomeFollower(core, core.term, NO_MEMBER);
  } else if (candidacy.preVote) {
    becomeCandidate(core, false);
    requestVotes(core);
  } else {
    becomeLeader(core);
  }
  return true;
}
