import type { Index, MemberId, Term } from '@lockstep/model';
import type { DurableNotice } from '@lockstep/raft';
import type { MemberReplica } from '@lockstep/replica';
import { decodeFrame } from '@lockstep/transport';
import type { SimNode } from '../node.ts';
import type { World } from '../world.ts';
import { isQuorumOf } from './configurations.ts';
import type { Logs } from './logs.ts';

/** The first feature level that has durable notices. */

/** A member's state after its last event. */
interface Seen {
  readonly replica: MemberReplica;
  term: Term;
  leader: MemberId;
}

/**
 * Commits at a follower (docs/decisions/0023-follower-commits.md). A notice is true (NoticeDurable)
 * and allowed (NoticeQuorum, NoticeSettled). A follower that is the first to commit an
 * entry has a notice for it (CommitNoticed), and a damaged one uses none (DamagedWaits).
 * ReadNotStranded: no read keeps waiting for a former leader's uncommitted entry.
 */
export class Notices {
  readonly #world: World;
  readonly #logs: Logs;
  readonly #seen = new Map<MemberId, Seen>();
  /** The highest notice so far, by receiver and term. */
  readonly #noticed = new Map<string, Index>();
  /** The highest index that any member has committed. */
  #commit: Index = 0;

  constructor(world: World, logs: Logs) {
    this.#world = world;
    this.#logs = logs;
  }

  sends(from: MemberId, frame: Uint8Array): void {
    const seen = this.#seen.get(from);
    if (seen === undefined) return;
    const { replica } = seen;
    if (replica.raft.role !== 'leader' && seen.leader !== from) return;
    // The leader may crash before this event ends.
    this.#commit = Math.max(this.#commit, replica.raft.commit);
    for (const message of decodeFrame(frame)) {
      if (message.kind === 'durable') this.#checkNotice(replica, message);
    }
  }

  /** Call after each event of this member. */
  touched(node: SimNode): void {
    const { replica } = node;
    if (replica === undefined || node.stopped !== undefined) return;
    const { term, leader, commit } = replica.raft;
    const seen = this.#seen.get(node.id);
    if (seen?.replica !== replica) this.#seen.set(node.id, { replica, term, leader });
    else {
      const follows = leader !== node.id && seen.leader !== node.id;
      if (follows && commit > this.#commit) this.#checkCommit(node, commit);
      if (leader !== 0 && (leader !== seen.leader || term !== seen.term)) {
        this.#checkReads(node, replica);
      }
      seen.term = term;
      seen.leader = leader;
    }
    this.#commit = Math.max(this.#commit, commit);
  }

  /** Call when this member commits on a notice, whether or not it is the first to commit. */
  used(node: SimNode): void {
    if (!node.damaged || node.replica?.status().health !== 'damaged log') return;
    this.#world.fail('DamagedWaits', `member ${node.id} commits on a notice with a damaged log`);
  }

  #checkNotice({ raft, state }: MemberReplica, { from, to, term, index }: DurableNotice): void {
    const key = `${to}:${term}`;
    this.#noticed.set(key, Math.max(this.#noticed.get(key) ?? 0, index));
    const fail = (invariant: string, why: string): void =>
      this.#world.fail(invariant, `leader ${from} sends member ${to} notice ${index}, but ${why}`);
    if (!this.#logs.isDurable(from, index, term)) fail('NoticeDurable', 'its disk lacks the entry');
    if (!isQuorumOf(raft.status().configuration, new Set([from, to]))) {
      fail('NoticeQuorum', 'the two are no quorum');
    }
    if (state.appliedTerm !== term || this.#logs.lastChange(from) > state.appliedIndex) {
      fail('NoticeSettled', 'its configuration may still change');
    }
  }

  #checkCommit(node: SimNode, index: Index): void {
    const term = this.#logs.followerCommits(node, index);
    const what = `member ${node.id} is the first to commit entry ${index} of term ${term}`;
    if ((this.#noticed.get(`${node.id}:${term}`) ?? 0) < index) {
      this.#world.fail('CommitNoticed', `${what}, without a notice of that term`);
    }
  }

  #checkReads(node: SimNode, { raft, awaitedReadIndex = 0 }: MemberReplica): void {
    if (awaitedReadIndex <= raft.commit) return;
    const what = `a former leader's index ${awaitedReadIndex}, and has committed ${raft.commit}`;
    this.#world.fail('ReadNotStranded', `a read at member ${node.id} waits for ${what}`);
  }
}
