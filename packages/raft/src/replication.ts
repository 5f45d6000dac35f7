import { type Index, invariant, type MemberId, NONE, probe } from '@lockstep/model';
import { entryBytes } from './config.ts';
import type { AppendResponse, Entry, HeartbeatResponse, ReadContext } from './contract.ts';
import type { Core } from './core.ts';
import { expedite } from './deferral.ts';
import type { Leadership } from './leadership.ts';
import { sendNotice } from './notice.ts';
import type { Progress } from './progress.ts';

/** A probe may be refused, and is repeated with each heartbeat. A larger one is sent empty. */
const PROBE_BYTES_MAX = 512;

/**
 * Sends what each member can take now (Raft §5.3; pipelined as in thesis §10.2.2). Runs once per
 * `Ready`, so that its proposals and commits share appends. True if something was deferred.
 */
export function sendAppends(core: Core, leadership: Leadership): boolean {
  leadership.appendsDue = false;
  const { commit, lastIndex } = core.log;
  let deferred = false;
  for (const peer of leadership.peers) {
    const lacksEntries = peer.next <= lastIndex;
    if (peer.mayWait && !(peer.inQuorum && lacksEntries && commit < lastIndex)) {
      deferred ||= lacksEntries || peer.commitSent < commit;
      continue;
    }
    while (!peer.paused && (peer.state === 'probe' || peer.next <= core.log.lastIndex)) {
      if (!sendAppend(core, leadership, peer)) break;
    }
    if (peer.state !== 'replicate' || peer.paused) continue;
    sendNotice(core, leadership, peer);
    const commitKnown = Math.min(core.log.commit, peer.next - 1);
    if (peer.checkDue || commitKnown > peer.commitSent) sendAppend(core, leadership, peer);
  }
  return deferred;
}

/** Sends one append, possibly empty. False when the log cannot give what is needed now. */
function sendAppend(core: Core, leadership: Leadership, peer: Progress): boolean {
  const { log, config } = core;
  const prevIndex = peer.next - 1;
  invariant(prevIndex <= log.lastIndex, () => `next ${peer.next} of ${peer.id} is beyond the log`);
  const prevTerm = log.term(prevIndex);
  if (prevTerm === undefined) return needSnapshot(core, peer);
  const bytesMax = peer.state === 'probe' ? PROBE_BYTES_MAX : Number.POSITIVE_INFINITY;
  let entries: readonly Entry[] = NONE;
  if (peer.next <= log.lastIndex) {
    const { appendEntriesMax } = config;
    const appendBytesMax = Math.min(config.appendBytesMax, 2 * bytesMax);
    const found = log.slice(peer.next, log.lastIndex + 1, appendBytesMax, appendEntriesMax);
    if (found === 'compacted') return needSnapshot(core, peer);
    if (found === 'pending') {
      probe('append waits for entries from disk');
      peer.awaitingLog = true;
      return false;
    }
    entries = found;
  }
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) bytes += entryBytes(entries[i]!);
  if (bytes > bytesMax) entries = NONE;
  const commitSent = Math.min(log.commit, prevIndex + entries.length);
  // An earlier notice still counts, unless the member may have lost it.
  if (commitSent > peer.commitSent || peer.state === 'probe') peer.commitSent = commitSent;
  peer.roundSent = leadership.reads.round;
  core.outbox.send({
    kind: 'append',
    from: core.id,
    to: peer.id,
    term: core.term,
    prevIndex,
    prevTerm,
    entries,
    commit: log.commit,
    readRound: leadership.reads.round,
  });
  peer.sent(entries.length, bytes);
  return true;
}

/** The entries that this member needs are compacted. A silent member gets no snapshot yet. */
function needSnapshot(core: Core, peer: Progress): false {
  if (peer.recentlyActive) {
    peer.becomeSnapshot();
    core.outbox.needSnapshot(peer.id);
  } else {
    probe('snapshot needed by a silent follower');
    peer.becomeProbe(peer.next);
    peer.probeSent = true;
  }
  return false;
}

export function handleAppendResponse(
  core: Core,
  leadership: Leadership,
  message: AppendResponse,
): void {
  const peer = leadership.of(message.from);
  // A leader never shortens its log, so an index beyond it cannot be meant for this term.
  if (peer === undefined || message.index > core.log.lastIndex) return;
  peer.active = true;
  if (message.reject) {
    if (message.index <= peer.match) probe('rejection out of date');
    const { hintIndex, hintTerm } = message;
    // Second half of the fast back-up: skip the terms of this log that the follower cannot have.
    const hint = hintTerm > 0 ? core.log.findConflict(hintIndex, hintTerm).index : hintIndex;
    if (peer.reject(message.index, hint)) leadership.appendsDue = true;
    return;
  }
  const moved = peer.acknowledge(message.index);
  if (peer.id === core.id) {
    if (moved) advanceCommit(core, leadership);
    // A durable notice may be due.
    leadership.appendsDue = true;
    return;
  }
  if (peer.state === 'probe') {
    if (!moved && message.index !== peer.match) return;
    peer.becomeReplicate();
  } else if (peer.state === 'snapshot') {
    // Resume replication if its log now reaches ours, whichever snapshot it installed.
    if (peer.match + 1 >= core.log.firstIndex) peer.becomeReplicate();
  } else {
    peer.inflights.freeTo(message.index);
  }
  leadership.appendsDue = true;
  if (moved) advanceCommit(core, leadership);
}

export function handleHeartbeatResponse(
  core: Core,
  leadership: Leadership,
  message: HeartbeatResponse,
): void {
  const peer = leadership.of(message.from);
  if (peer === undefined) return;
  peer.active = true;
  if (peer.state === 'probe') {
    peer.probeSent = false;
    leadership.appendsDue = true;
  } else if (peer.state === 'replicate' && peer.stalled && peer.match < core.log.lastIndex) {
    // Alive, but nothing acknowledged for a heartbeat: send a check, even if the window is full.
    peer.stalled = false;
    peer.checkDue = true;
    probe('alive but nothing acknowledged');
    if (peer.inflights.full) peer.inflights.freeFirst();
    leadership.appendsDue = true;
  }
  if (message.readRound > peer.roundConfirmed && message.readRound <= leadership.reads.round) {
    peer.roundConfirmed = message.readRound;
    answerReads(core, leadership);
  }
}

/** Only an entry of this term commits by counting, and commits all before it (Raft §5.4.2). */
export function advanceCommit(core: Core, leadership: Leadership): void {
  const index = leadership.durableIndex();
  if (index < leadership.termStart || index <= core.log.commit) return;
  const first = core.log.commit < leadership.termStart;
  commitTo(core, leadership, index);
  if (first) {
    leadership.reads.release(core.log.commit);
    answerReads(core, leadership);
  }
}

function commitTo(core: Core, leadership: Leadership, index: Index): void {
  invariant(index !== Number.POSITIVE_INFINITY, 'a configuration without voters commits nothing');
  core.log.commitTo(index);
  leadership.committed(index);
  for (const peer of leadership.peers) if (peer.match >= index) peer.slow = false;
  core.tracer?.event('Commit');
  leadership.appendsDue = true;
}

/** Gives out the reads whose round a quorum has confirmed. */
export function answerReads(core: Core, leadership: Leadership): void {
  if (!leadership.reads.waiting) return;
  for (const { context, from, index } of leadership.reads.confirmed(leadership.confirmedRound())) {
    answerRead(core, context, from, index);
  }
}

export function answerRead(core: Core, context: ReadContext, to: MemberId, index: Index): void {
  const { id, term, leadership } = core;
  if (to === id) core.outbox.readState({ context, index });
  else core.outbox.send({ kind: 'read-index-response', from: id, to, term, context, index });
  if (leadership !== undefined) expedite(leadership, to, index);
}
