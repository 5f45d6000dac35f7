import type { Index, Term } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';
import type { LogStore, Salvage } from '@lockstep/storage';
import type { RepairAnswer, RepairRequest, TermRun } from './log-repair-message.ts';

/** Limits an answer, because it shares the control channel with heartbeats. */
const ANSWER_BYTES_MAX = 512 * 1024;
/** Every member gets the first request, so all but one of the first answers are wasted. */
const FIRST_ANSWER_BYTES_MAX = 32 * 1024;

/**
 * Supplies entries that another member lost, even from a log that is itself damaged. An entry is
 * sent only if it is certainly the lost one: both logs share a later entry, or its index and term
 * match (Raft §5.3, log matching).
 */
export class RepairResponder {
  readonly #log: LogStore;
  /** Set while this member's own log is damaged. */
  readonly #salvage: () => Salvage | undefined;
  #lastSupplied: Index | undefined;

  constructor(log: LogStore, salvage: () => Salvage | undefined) {
    this.#log = log;
    this.#salvage = salvage;
  }

  /** Undefined while entries are being read from disk. The requester will ask again. */
  answer(request: RepairRequest, isTrusted: boolean): RepairAnswer | undefined {
    const { first, last, term } = request;
    const lastCommon = this.#lastCommon(request.known);
    const entries: Entry[] = [];
    const bytesMax = first - 1 === this.#lastSupplied ? ANSWER_BYTES_MAX : FIRST_ANSWER_BYTES_MAX;
    let bytes = 0;
    for (let index = first; index <= last && bytes < bytesMax; index++) {
      const own = this.#term(index);
      if (own === undefined || (index > lastCommon && own !== term)) continue;
      const entry = this.#entry(index);
      if (entry === 'pending') {
        if (entries.length === 0) return undefined;
        break;
      }
      if (entry === undefined) continue;
      entries.push(entry);
      bytes += entry.data.length;
    }
    this.#lastSupplied = entries.at(-1)?.index;
    return { kind: 'answer', first, last, entries, reason: this.#reason(first), isTrusted };
  }

  /** Index of the last entry known to be in both logs, or 0. */
  #lastCommon(known: readonly TermRun[]): Index {
    for (let at = known.length - 1; at >= 0; at--) {
      const { first, last, term } = known[at]!;
      for (let index = Math.min(last, this.#last); index >= first; index--) {
        const own = this.#term(index);
        if (own === term) return index;
        if (own !== undefined && own < term) break;
      }
    }
    return 0;
  }

  get #last(): Index {
    return this.#salvage()?.last ?? this.#log.lastIndex();
  }

  #term(index: Index): Term | undefined {
    const salvage = this.#salvage();
    if (salvage === undefined || index < salvage.from) return this.#log.term(index);
    return salvage.entries.get(index)?.term;
  }

  #entry(index: Index): Entry | 'pending' | undefined {
    const salvage = this.#salvage();
    if (salvage !== undefined && index >= salvage.from) return salvage.entries.get(index);
    if (index < this.#log.firstIndex()) return undefined;
    const page = this.#log.entries(index, index + 1, 0);
    return typeof page === 'string' ? (page === 'pending' ? page : undefined) : page[0];
  }

  #reason(first: Index): string {
    const log = this.#log;
    if (first > this.#last) return `its log ends at ${this.#last}`;
    if (first < log.firstIndex()) return `its log begins at ${log.firstIndex()}`;
    return this.#salvage() === undefined
      ? 'its log differs at that index'
      : 'its log is damaged too';
  }
}
