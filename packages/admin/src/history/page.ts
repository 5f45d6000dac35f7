// Which holds belong on one page of an answer.
import {
  type Candidate,
  candidateOf,
  idOf,
  isBefore,
  newestFirst,
  rankedBy,
  rankOf,
} from './candidates.ts';
import type { Parts } from './holds.ts';
import { FOREVER, type Question } from './question.ts';
import { END } from './records.ts';

export class Page {
  /** Newest first. */
  readonly candidates: readonly Candidate[];
  readonly more: boolean;
  readonly #question: Question;

  constructor(question: Question, proposed: readonly Candidate[]) {
    const oldestFirst = proposed.toSorted((a, b) => newestFirst(b, a));
    const distinct = [...new Map(oldestFirst.map((one) => [idOf(one), one])).values()];
    this.candidates = distinct.sort(newestFirst).slice(0, question.limit);
    this.more = distinct.length > question.limit;
    this.#question = question;
  }

  /** A member that lacks a hold's end proposes it again at its grant, and so does its holder. */
  has({ party, grant, end }: Parts): boolean {
    const question = this.#question;
    const { rankedUntil, before, holder } = question;
    if (rankedUntil === undefined) return true;
    // A flush has no record for each hold, so a search finds those by their grants.
    const isRanked =
      end && end.details[END.cause] !== 'flush' && Math.floor(end.position) <= rankedUntil;
    const record = isRanked ? end : grant;
    if (record === undefined) return true;
    const own = rankedBy(question, candidateOf(party), record);
    if (this.more && rankOf(own) < rankOf(this.candidates.at(-1)!)) return false;
    // Only one member knows a holder's address, and it may lack the end.
    return isBefore(own, before) || (holder !== undefined && record === end);
  }

  /** The cursor of the next page. `revision` is the present one. */
  next(revision: number): string {
    const { rankedUntil } = this.#question;
    const last = this.candidates.at(-1)!;
    if (rankedUntil === undefined) return last.join('-');
    const until =
      rankedUntil < FOREVER ? rankedUntil : Math.max(revision, rankOf(this.candidates[0]!));
    return [...last.slice(0, 3), rankOf(last), until].join('-');
  }
}
