import { type Index, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { RaftStatus } from '@lockstep/raft';
import { PREFERRED_LEADERS_OPTION, type StateMachine } from '@lockstep/state-machine';
import type { Engine } from '../engine.ts';

/**
 * A member's rank in the replicated option `preferred-leaders`. The first name has the highest
 * priority, and unlisted names have 0. Each member computes it from its own applied state.
 */
export function priorityOf(machine: StateMachine, id: MemberId): number {
  const listed = machine.option(PREFERRED_LEADERS_OPTION);
  if (listed === '') return 0;
  const names = listed.split(',').map((name) => name.trim());
  const member = machine.members().find((record) => record.id === id);
  const position = member === undefined ? -1 : names.indexOf(member.name);
  return position < 0 ? 0 : names.length - position;
}

/** Election timeouts for which a member must keep up before leadership moves to it. */
const STEADY_ROUNDS = 10;
/** Cap on the backoff between attempts, as a multiple of the first pause. */
const PATIENCE_MAX = 64;

/**
 * Decides when a leader should transfer leadership to a preferred member. Each attempt briefly
 * delays all writes, so the pause doubles if the member does not take over or gives leadership
 * back.
 */
export class PreferredSuccessor {
  readonly #electionMs: number;
  /** Rounds, of one election timeout each, for which each peer has kept up. */
  readonly #steady = new Map<MemberId, number>();
  #roundMs = 0;
  #commit: Index = 0;
  #sinceAttempt = Number.POSITIVE_INFINITY;
  #patience = 1;

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Called once per tick. Returns the member to transfer leadership to now, if any. */
  due(engine: Engine, machine: StateMachine, nowMs: number): MemberId | undefined {
    if (nowMs - this.#roundMs < this.#electionMs) return undefined;
    this.#roundMs = nowMs;
    this.#sinceAttempt += 1;
    if (engine.role !== 'leader' || machine.option(PREFERRED_LEADERS_OPTION) === '') {
      this.#steady.clear();
      return undefined;
    }
    const status = engine.status();
    const successor = this.#steadiest(status, priorityOf(machine, status.id));
    const pause = this.#patience * STEADY_ROUNDS;
    if (successor === NO_MEMBER || this.#sinceAttempt < pause) return undefined;
    this.#patience =
      this.#sinceAttempt < 4 * pause ? Math.min(2 * this.#patience, PATIENCE_MAX) : 1;
    this.#sinceAttempt = 0;
    return successor;
  }

  /** The most preferred voter that has kept up for long enough, if its priority exceeds `own`. */
  #steadiest({ peers, configuration, commit, transferTarget }: RaftStatus, own: number): MemberId {
    let successor = NO_MEMBER;
    let highest = own;
    for (const { id, priority, recentlyActive, state, match } of peers) {
      // Compare with the previous round's commit index: under load no follower has the current one.
      const keepsUp = recentlyActive && state === 'replicate' && match >= this.#commit;
      const rounds = keepsUp ? (this.#steady.get(id) ?? 0) + 1 : 0;
      this.#steady.set(id, rounds);
      if (rounds <= STEADY_ROUNDS || priority <= highest) continue;
      if (!configuration.voters.includes(id)) continue;
      successor = id;
      highest = priority;
    }
    this.#commit = commit;
    return transferTarget === NO_MEMBER ? successor : NO_MEMBER;
  }
}
