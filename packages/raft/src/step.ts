import { NO_MEMBER, probe } from '@lockstep/model';
import type { AppendRequest, HeartbeatRequest, Message } from './contract.ts';
import { findContradiction } from './contradiction.ts';
import type { Core } from './core.ts';
import { campaign, handleVoteRequest, handleVoteResponse } from './election.ts';
import {
  becomeFollower,
  followLeader,
  handleAppend,
  handleHeartbeat,
  handleReadIndexResponse,
  refuseRead,
} from './follower.ts';
import { readOnLeader, stepLeader } from './leader.ts';
import { handleNotice } from './notice.ts';
import { beginTransfer } from './transfer.ts';

/**
 * Dispatches by term (Raft §5.1), then by role. Responses count only from members of the
 * configuration. Requests are served for any sender, since this member's configuration may be
 * stale.
 */
export function step(core: Core, message: Message): void {
  if (message.to !== core.id) return;
  core.tracer?.event('Receive', message);
  switch (message.kind) {
    case 'vote':
      handleVoteRequest(core, message);
      return;
    case 'vote-response':
      if (!core.membership.isMember(message.from)) return;
      // A grant of a pre-vote is for a term that has not begun.
      if (message.term > core.term && !(message.preVote && !message.reject)) {
        becomeFollower(core, message.term, NO_MEMBER);
      }
      handleVoteResponse(core, message);
      return;
    case 'append-response':
    case 'heartbeat-response':
      if (!core.membership.isMember(message.from)) return;
  }
  if (message.term > core.term) {
    becomeFollower(core, message.term, NO_MEMBER);
  } else if (message.term < core.term) {
    answerStale(core, message);
    return;
  }
  stepInTerm(core, message);
}

/** Answers a message of an earlier term, so that its sender learns the current one. */
function answerStale(core: Core, message: Message): void {
  const { id, term } = core;
  if (message.kind === 'append' || message.kind === 'heartbeat') {
    probe('former leader told of a later term');
    core.outbox.send({
      kind: 'heartbeat-response',
      from: id,
      to: message.from,
      term,
      readRound: 0,
    });
  } else if (message.kind === 'read-index') {
    probe('read of a former term refused');
    refuseRead(core, message.context, message.from);
  }
}

function stepInTerm(core: Core, message: Message): void {
  const { leadership } = core;
  switch (message.kind) {
    case 'append':
    case 'heartbeat':
      if (leadership !== undefined) stepLeader(core, leadership, message);
      else stepFromLeader(core, message);
      return;
    case 'append-response':
    case 'heartbeat-response':
      if (leadership !== undefined) stepLeader(core, leadership, message);
      return;
    case 'durable':
      if (leadership === undefined) handleNotice(core, message);
      return;
    case 'read-index':
      if (leadership !== undefined) readOnLeader(core, leadership, message.context, message.from);
      else refuseRead(core, message.context, message.from);
      return;
    case 'read-index-response':
      handleReadIndexResponse(core, message);
      return;
    case 'transfer':
      if (leadership !== undefined) beginTransfer(core, leadership, message.target);
      return;
    case 'timeout-now':
      // Also as pre-candidate: its own timer may have run out meanwhile.
      if (core.role === 'follower' || core.role === 'pre-candidate') campaign(core, 'transfer');
  }
}

function stepFromLeader(core: Core, message: AppendRequest | HeartbeatRequest): void {
  const contradiction = findContradiction(core, message);
  if (contradiction !== undefined) core.config.contradicted?.(contradiction);
  followLeader(core, message.from);
  if (message.kind === 'append') handleAppend(core, message);
  else handleHeartbeat(core, message);
}
