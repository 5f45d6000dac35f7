import { LockstepError, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { PeerStatus } from '@lockstep/raft';
import type { Engine } from '../engine.ts';

interface Transfer {
  /** The transfer succeeds when this member leads. */
  readonly target: MemberId;
  readonly deadlineMs: number;
  readonly done: (error: LockstepError | undefined) => void;
}

const ANYBODY_ELSE = -1;
const NEVER = -2;

/** Leadership transfers requested on this member. Each is answered once. */
export class LeaderTransfers {
  readonly #engine: Engine;
  readonly #member: MemberId;
  readonly #isPrompt: (member: MemberId) => boolean;
  #waiting: Transfer[] = [];
  #volunteeredMs = Number.NEGATIVE_INFINITY;
  #volunteers = 0;

  /** `isPrompt`: the member is connected and was heard recently, so it should answer at once. */
  constructor(engine: Engine, member: MemberId, isPrompt: (member: MemberId) => boolean) {
    this.#engine = engine;
    this.#member = member;
    this.#isPrompt = isPrompt;
  }

  begin(
    wanted: MemberId | undefined,
    deadlineMs: number,
    done: (error: LockstepError | undefined) => void,
  ): void {
    const engine = this.#engine;
    const from = engine.leader;
    const target = wanted ?? (engine.role === 'leader' ? this.#successors()[0] : this.#member);
    const known = target !== undefined && engine.status().configuration.voters.includes(target);
    if (from === NO_MEMBER || !known) {
      this.#waiting.push({ target: NEVER, deadlineMs: 0, done });
      return;
    }
    this.#waiting.push({ target, deadlineMs, done });
    if (target !== from) engine.transferLeader(target);
  }

  /**
   * Asks a voter to take over from an unhealthy leader, and returns true if it tried. Tries at most
   * once per election timeout, since there may be no successor.
   */
  volunteer(nowMs: number, electionMs: number): boolean {
    if (nowMs - this.#volunteeredMs < electionMs) return false;
    // Rotate through the successors, in case the first cannot take over.
    const again = nowMs - this.#volunteeredMs < 3 * electionMs;
    this.#volunteers = again ? this.#volunteers + 1 : 0;
    this.#volunteeredMs = nowMs;
    const successors = this.#successors();
    const target = successors[this.#volunteers % Math.max(1, successors.length)];
    this.begin(target, nowMs + electionMs, () => {});
    return true;
  }

  /**
   * Before a leader stops, tries one voter after another for `attemptMs` each, until another member
   * leads. Calls `done` even if none takes over.
   */
  leave(attemptMs: number, nowMs: () => number, done: () => void): void {
    const successors = this.#successors();
    // Try a silent member only if there is no other: waiting delays all clients.
    const prompt = successors.filter(this.#isPrompt);
    this.#attempt(prompt.length > 0 ? prompt : successors.slice(0, 1), attemptMs, nowMs, done);
  }

  #attempt(
    successors: readonly MemberId[],
    attemptMs: number,
    nowMs: () => number,
    done: () => void,
  ): void {
    const [target, ...others] = successors;
    if (target === undefined) {
      done();
      return;
    }
    // Wait even after stepping down: the running election may need this member's vote.
    this.#waiting.push({
      target: ANYBODY_ELSE,
      deadlineMs: nowMs() + attemptMs,
      done: (error) => {
        if (error === undefined || error.code === 'STOPPING') done();
        else this.#attempt(others, attemptMs, nowMs, done);
      },
    });
    if (this.#engine.role === 'leader') this.#engine.transferLeader(target);
  }

  /**
   * Recently active voters, best first: prompt and replicating, then by priority, then by log
   * length. A voter that must catch up comes last, because the transfer may time out first.
   */
  #successors(): MemberId[] {
    const { peers, configuration } = this.#engine.status();
    const grade = (peer: PeerStatus): number =>
      Number(this.#isPrompt(peer.id)) + Number(peer.state === 'replicate');
    return peers
      .filter(({ id, recentlyActive }) => recentlyActive && configuration.voters.includes(id))
      .sort((a, b) => grade(b) - grade(a) || b.priority - a.priority || b.match - a.match)
      .map(({ id }) => id);
  }

  /** Answers the transfers that have succeeded or timed out. */
  settle(nowMs: number): void {
    if (this.#waiting.length > 0) this.#answerEnded(nowMs);
  }

  #answerEnded(nowMs: number): void {
    const ended = this.#waiting.filter(
      (transfer) => this.#succeeded(transfer) || nowMs >= transfer.deadlineMs,
    );
    if (ended.length === 0) return;
    this.#waiting = this.#waiting.filter((transfer) => !ended.includes(transfer));
    for (const transfer of ended) {
      transfer.done(this.#succeeded(transfer) ? undefined : new LockstepError('NO_LEADER'));
    }
  }

  #succeeded({ target }: Transfer): boolean {
    const { leader } = this.#engine;
    if (target !== ANYBODY_ELSE) return target === leader;
    return leader !== NO_MEMBER && leader !== this.#member;
  }

  abandon(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { done } of waiting) done(new LockstepError('STOPPING'));
  }
}
