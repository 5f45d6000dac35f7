import { type Index, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { Raft, RaftStatus } from '@lockstep/raft';
import { PREFERRED_LEADERS_OPTION, type StateMachine } from '@lockstep/state-machine';

/**
 * How much a member is preferred as leader by the replicated option `preferred-leaders`: the first
 * name has the largest number, names that are not listed have 0. Whoever is asked, in elections and
 * when a leader hands over, answers from its own state, which is the same everywhere but for lag.
 */
export function priorityOf(machine: StateMachine, id: MemberId): number {
  const listed = machine.option(PREFERRED_LEADERS_OPTION);
  if (listed === '') return 0;
  const names = listed.split(',').map((name) => name.trim());
  const member = machine.members().find((record) => record.id === id);
  const position = member === undefined ? -1 : names.indexOf(member.name);
  return position < 0 ? 0 : names.length - position;
}

/** For so many election timeouts a member must have kept up before leadership moves to it. */
const STEADY_ROUNDS = 10;
/** Attempts that follow each other are at most so many times as far apart as the first two. */
const PATIENCE_MAX = 64;

/**
 * Finds out when a leader should make way for a member that is preferred to it. Each attempt holds
 * up the writes of all clients for a moment: where the preferred one does not take over, or is
 * unfit and gives leadership back, the next one waits twice as long.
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

  /** Once per tick: whom this leader should hand over to now. */
  due(raft: Raft, machine: StateMachine, nowMs: number): MemberId | undefined {
    if (nowMs - this.#roundMs < this.#electionMs) return undefined;
    this.#roundMs = nowMs;
    this.#sinceAttempt += 1;
    if (raft.role !== 'leader' || machine.option(PREFERRED_LEADERS_OPTION) === '') {
      this.#steady.clear();
      return undefined;
    }
    const status = raft.status();
    const successor = this.#steadiest(status, priorityOf(machine, status.id));
    const pause = this.#patience * STEADY_ROUNDS;
    if (successor === NO_MEMBER || this.#sinceAttempt < pause) return undefined;
    this.#patience =
      this.#sinceAttempt < 4 * pause ? Math.min(2 * this.#patience, PATIENCE_MAX) : 1;
    this.#sinceAttempt = 0;
    return successor;
  }

  /** Of the voters that have kept up for long the one most preferred, if it is more than `own`. */
  #steadiest({ peers, configuration, commit, transferTarget }: RaftStatus, own: number): MemberId {
    let successor = NO_MEMBER;
    let highest = own;
    for (const { id, priority, recentlyActive, state, match } of peers) {
      // What was committed a round ago: under load nobody has what is committed now.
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
