import { type MemberId, probe, type Term } from '@lockstep/model';
import type { PeerMessage } from '@lockstep/transport';
import type { Consensus, Host, Peers } from '../host.ts';
import { membersOf } from '../membership/next-configuration.ts';

/** A pre-vote for term 0. Every release refuses it, and the refusal carries the member's term. */
const QUESTION = { kind: 'vote', term: 0, preVote: true, transfer: false, campaign: 0 } as const;
const ANSWER = { kind: 'vote-response', preVote: true, reject: true, conditional: false } as const;
const REPORT_MS = 30_000;

type InquiryHost = Host & Consensus & Peers;

/**
 * Finds a safe term for a member whose log is damaged and that has no current copy of its term.
 * Raft is paused meanwhile, because any answer could help a leader that this member has deposed.
 *
 * A candidate stores its term before it asks for a vote. So no promise of this member was for a
 * term above the highest term of the others. A majority of them is not enough: the only member that
 * knows the term may be a paused candidate that still holds this member's vote.
 */
export class TermInquiry {
  readonly #host: InquiryHost;
  readonly #awaited = new Set<MemberId>();
  #highest: Term = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(host: InquiryHost, isTermLost: boolean) {
    this.#host = host;
    if (!isTermLost) return;
    // A learner may have been promoted by one of the lost entries.
    for (const id of membersOf(host.configuration)) this.#awaited.add(id);
    this.#awaited.delete(host.settings.member);
  }

  get pending(): boolean {
    return this.#awaited.size > 0;
  }

  get missing(): string {
    const names = [...this.#awaited].map((id) => this.#host.nameOf(id));
    return `the term is unknown, waiting for ${names.join(', ')}`;
  }

  /** Once per tick while pending. */
  tick(nowMs: number): void {
    const { settings, options, outbox } = this.#host;
    if (nowMs - this.#reportedMs >= REPORT_MS) {
      this.#reportedMs = nowMs;
      const remedy = 'Start every other member. If one is gone permanently, replace this member.';
      options.log?.(`log repair: ${this.missing}. ${remedy}`);
    }
    if (nowMs - this.#askedMs < settings.heartbeatMs) return;
    this.#askedMs = nowMs;
    const own = { from: settings.member, incarnation: options.incarnation };
    for (const to of this.#awaited) {
      if (!this.#host.isLinked(to)) continue;
      outbox.add(to, { ...QUESTION, ...own, to, lastIndex: 0, lastTerm: 0 });
    }
  }

  /** True if the message must be withheld from Raft. Answers a peer's question even when paused. */
  holds(from: MemberId, message: PeerMessage): boolean {
    const { engine, options, outbox } = this.#host;
    if (message.kind === 'vote' && message.term === QUESTION.term) {
      const { to, incarnation, campaign } = message;
      outbox.add(from, { ...ANSWER, from: to, to: from, term: engine.term, incarnation, campaign });
      return true;
    }
    if (!this.pending) return false;
    // An answer to an earlier process may be older than the lost promise.
    if (message.kind === 'vote-response' && message.incarnation === options.incarnation) {
      this.#answered(from, message.term);
    }
    return true;
  }

  #answered(from: MemberId, term: Term): void {
    const { engine, options } = this.#host;
    this.#highest = Math.max(this.#highest, term);
    this.#awaited.delete(from);
    if (this.pending) return;
    engine.abstainThrough(Math.max(this.#highest, engine.term));
    probe('term learned from all members');
    options.log?.(`log repair: all members have answered; continuing in term ${engine.term}`);
  }
}
