import { invariant, type MemberId, NO_MEMBER, probe, type Term } from '@lockstep/model';
import type {
  AppendRequest,
  HeartbeatRequest,
  ReadContext,
  ReadIndexResponse,
  SnapshotMeta,
} from './contract.ts';
import type { Core } from './core.ts';

/** `leader` may be NO_MEMBER. A former leader's open reads are refused. */
export function becomeFollower(core: Core, term: Term, leader: MemberId): void {
  const ended = core.leadership?.reads.takeAll() ?? [];
  core.enterTerm(term);
  core.role = 'follower';
  core.candidacy = undefined;
  core.leadership = undefined;
  core.setLeader(leader);
  core.resetElectionTimer();
  core.tracer?.event('BecomeFollower');
  for (const read of ended) refuseRead(core, read.context, read.from);
}

/** Notifies the requester that its read will not be answered, so that it retries. */
export function refuseRead(core: Core, context: ReadContext, from: MemberId): void {
  if (from === core.id) core.outbox.dropRead(context);
  else {
    const { id, term } = core;
    core.outbox.send({ kind: 'read-index-response', from: id, to: from, term, context, index: 0 });
  }
}

/** A message from this term's leader makes any member its follower (Raft §5.2). */
export function followLeader(core: Core, leader: MemberId): void {
  if (core.role === 'follower') {
    core.setLeader(leader);
    core.heardLeader();
  } else {
    becomeFollower(core, core.term, leader);
  }
}

/** AppendEntries (Raft §5.3). The answer is a promise and waits for the disk. */
export function handleAppend(core: Core, message: AppendRequest): void {
  const { log } = core;
  const { prevIndex, prevTerm, entries } = message;
  invariant(core.role === 'follower', 'only a follower takes entries from another member');
  if (message.readRound > core.roundAnswered) confirmRound(core, message.from, message.readRound);
  if (!isContiguous(message)) {
    probe('append with a gap dropped');
    return;
  }
  if (prevIndex < log.commit) {
    probe('append below the commit index');
    handleOverlap(core, message);
    return;
  }
  if (prevIndex > log.lastIndex || log.term(prevIndex) !== prevTerm) {
    if (prevIndex > log.lastIndex) probe('append leaves a gap');
    else probe('append conflicts');
    rejectAppend(core, message);
    return;
  }
  log.appendMissing(entries);
  const verified = prevIndex + entries.length;
  // Not beyond what this message verified: the rest of this log may be another leader's.
  const committed = log.commitTo(Math.min(message.commit, verified));
  if (committed) core.tracer?.event('Commit');
  // A commit notice needs no answer: its entries were acknowledged, or will be once durable. If
  // that acknowledgement is lost, the leader asks again without a new commit, and is answered.
  const known = entries.length === 0 && verified <= core.promisedIndex;
  if (known && (committed || verified > log.stableIndex)) return;
  acceptUpTo(core, message.from, verified);
}

/** An append starts below the commit index: it is old, or a notice was committed meanwhile. */
function handleOverlap(core: Core, message: AppendRequest): void {
  const { commit } = core.log;
  const known = commit - message.prevIndex;
  if (known >= message.entries.length) {
    // What is committed here is certainly in the leader's log.
    acceptUpTo(core, message.from, commit);
    return;
  }
  const prevTerm = message.entries[known - 1]!.term;
  const entries = message.entries.slice(known);
  handleAppend(core, { ...message, prevIndex: commit, prevTerm, entries });
}

/** A gap inside a message would become a gap in the log; no correct leader sends one. */
function isContiguous(message: AppendRequest): boolean {
  const { prevIndex, entries } = message;
  let term = message.prevTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.index !== prevIndex + 1 + i || entry.term < term) return false;
    term = entry.term;
  }
  return term <= message.term;
}

function acceptUpTo(core: Core, to: MemberId, index: number): void {
  const { lastIndex } = core.log;
  invariant(index <= lastIndex, () => `acknowledgement of ${index}, the log ends at ${lastIndex}`);
  core.promisedIndex = Math.max(core.promisedIndex, index);
  core.outbox.promise({
    kind: 'append-response',
    from: core.id,
    to,
    term: core.term,
    index,
    reject: false,
    hintIndex: 0,
    hintTerm: 0,
  });
}

function rejectAppend(core: Core, message: AppendRequest): void {
  const { log } = core;
  const hint = log.findConflict(Math.min(message.prevIndex, log.lastIndex), message.prevTerm);
  core.outbox.promise({
    kind: 'append-response',
    from: core.id,
    to: message.from,
    term: core.term,
    index: message.prevIndex,
    reject: true,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

/** The answer promises nothing about the log, so it is sent at once. */
export function handleHeartbeat(core: Core, message: HeartbeatRequest): void {
  const { log } = core;
  const index = Math.min(message.commit, log.lastIndex);
  if (matchesLeader(core, index) && log.commitTo(index)) core.tracer?.event('Commit');
  confirmRound(core, message.from, message.readRound);
}

/**
 * A heartbeat commits only what this member has acknowledged. But damage can destroy the record of
 * a truncation, which brings back the entries that the leader replaced. So a damaged log needs
 * proof: an acknowledgement by this process, or an entry of this term.
 */
function matchesLeader(core: Core, index: number): boolean {
  return core.mayVote || index <= core.promisedIndex || core.log.term(index) === core.term;
}

function confirmRound(core: Core, to: MemberId, readRound: number): void {
  core.roundAnswered = Math.max(core.roundAnswered, readRound);
  const { id, term } = core;
  core.outbox.send({ kind: 'heartbeat-response', from: id, to, term, readRound });
}

/** Forwards a read to the leader (thesis §6.4), or drops it for a retry if there is none. */
export function forwardRead(core: Core, context: ReadContext): void {
  const { id, leader, term } = core;
  if (leader === NO_MEMBER) {
    probe('read without a leader');
    core.outbox.dropRead(context);
    return;
  }
  core.forwardedReads.add(context);
  core.outbox.send({ kind: 'read-index', from: id, to: leader, term, context });
}

export function handleReadIndexResponse(core: Core, message: ReadIndexResponse): void {
  const context = core.forwardedReads.take(message.context);
  if (context === undefined) return;
  if (message.index === 0) {
    probe('read refused by a former leader');
    core.outbox.dropRead(context);
  } else core.outbox.readState({ context, index: message.index });
}

/**
 * The leader is acknowledged once the log is durable; if that is lost, its next probe finds out.
 * The driver drops committed entries up to `meta.index` that it has not applied yet.
 */
export function installSnapshot(core: Core, meta: SnapshotMeta): void {
  core.log.install(meta);
  core.membership.restore(meta.configuration);
  core.tracer?.event('InstallSnapshot');
  const { leader } = core;
  if (leader !== NO_MEMBER && leader !== core.id) acceptUpTo(core, leader, meta.index);
}
