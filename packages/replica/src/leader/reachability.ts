import {
  type Index,
  LeaseKind,
  type MemberId,
  NONE,
  UNREACHABLE_ELECTIONS,
  withItem,
} from '@lockstep/model';
import type { Arrivals } from '../arrivals/arrivals.ts';
import type { Consensus, Data, Host, Peers } from '../host.ts';
import type { Contact } from '../membership/contact.ts';

/** Followers seldom hear each other, so a new leader gives them this long to answer. */
const FIRST_ANSWER_MS = 100;

export interface ReachabilityHost extends Host, Peers, Consensus, Pick<Data, 'machine'> {
  readonly contact: Contact;
  readonly arrivals: Arrivals;
}

/** Decides at the leader whose waiters may be served. A job that a dead member gets is lost. */
export class Reachability {
  readonly #host: ReachabilityHost;
  #electedMs = 0;
  /** Silence is judged as of this time: the last in this term when others could have answered. */
  #listenedMs: number | undefined;
  /** The last entry of the earlier terms. */
  #inheritedIndex: Index = 0;

  constructor(host: ReachabilityHost) {
    this.#host = host;
  }

  elected(nowMs: number): void {
    this.#electedMs = nowMs;
    this.#listenedMs = undefined;
    this.#inheritedIndex = this.#host.engine.lastIndex - 1;
  }

  /** Called in each iteration. After an election or a freeze, the others need time to answer. */
  listen(nowMs: number): void {
    const sinceMs = Math.max(this.#electedMs, this.#host.arrivals.thawedMs);
    const neededMs = this.#listenedMs === undefined ? FIRST_ANSWER_MS : this.#silenceMs;
    const wasDeaf = sinceMs > (this.#listenedMs ?? Number.NEGATIVE_INFINITY);
    if (!wasDeaf || nowMs - sinceMs > neededMs) this.#listenedMs = nowMs;
  }

  /**
   * A new leader cannot tell a dead member from a slow one, whose waiters must keep their turn.
   * So it proposes nothing while it awaits the first answer of a member that may have waiters.
   */
  awaitsAnswer(nowMs: number): boolean {
    if (this.#listenedMs !== undefined) return false;
    return this.#lacksFirstAnswer(nowMs);
  }

  #lacksFirstAnswer(nowMs: number): boolean {
    const { machine, settings } = this.#host;
    // Freezes in a row must not prolong the wait for ever.
    if (nowMs - this.#electedMs > settings.electionMs) return false;
    const isBehind = machine.appliedIndex < this.#inheritedIndex;
    return this.#members.some(
      (id) =>
        this.#host.isLinked(id) &&
        this.#isSilent(id, nowMs) &&
        (isBehind || machine.hasWaitersOf?.(id) !== false),
    );
  }

  /** The members whose waiters may be gone, although their incarnations have not ended yet. */
  unreachable(): readonly MemberId[] | undefined {
    let members: readonly MemberId[] = NONE;
    for (const id of this.#members) {
      if (this.#isUnreachable(id) && !members.includes(id)) members = withItem(members, id);
    }
    return members.length === 0 ? undefined : members;
  }

  #isUnreachable(id: MemberId): boolean {
    const { machine, settings } = this.#host;
    if (id === settings.member) return false;
    const hasVanished = this.#listenedMs !== undefined && this.#isSilent(id, this.#listenedMs);
    if (this.#host.isLinked(id) && !hasVanished) return false;
    return machine.leaseById(LeaseKind.Member, BigInt(id)) !== undefined;
  }

  #isSilent(id: MemberId, atMs: number): boolean {
    const { settings, contact } = this.#host;
    return id !== settings.member && !contact.heardWithin(id, this.#silenceMs, atMs);
  }

  get #silenceMs(): number {
    const { electionMs, heartbeatMs } = this.#host.settings;
    return Math.max(UNREACHABLE_ELECTIONS * electionMs, 3 * heartbeatMs);
  }

  /** The members that an entry can name as unreachable. */
  get #members(): readonly MemberId[] {
    const { voters, votersOutgoing, learners } = this.#host.configuration;
    const hasOthers = votersOutgoing.length + learners.length > 0;
    return hasOthers ? voters.concat(votersOutgoing, learners) : voters;
  }
}
