import type { Index, Term } from '@lockstep/model';
import { invariant } from '@lockstep/model';
import type { Entry, HardState } from '@lockstep/raft';
import type { Salvage } from '../contract.ts';
import type { LogView } from './log-view.ts';
import type { LogRecord } from './record-format.ts';
import type { SegmentHeader } from './segment-header.ts';

/**
 * Determines which entries are known from the intact records after damage. A lost record may have
 * overwritten earlier entries. An entry is therefore known only if it was committed by then, or if
 * the first entry after the gap has its term: a leader never truncates its log (Raft §5.3).
 */
export class SalvageSurvey {
  readonly #view: LogView;
  readonly #entries = new Map<Index, Entry>();
  /** Entries of the view up to here are known to be what the log held. */
  #certain: Index;
  #last: Index;
  #isLastKnown = true;
  #commit: Index;
  #sequence: number;
  #hasGap = false;
  #isHardStateKnown = true;
  #isAmbiguous = false;
  /** Earlier damage is unrepaired, so the log was incomplete even before this damage. */
  #wasDamaged: boolean;
  hardState: HardState | undefined;

  /** `view`: the log before the damage, whose last good record is `sequence`. */
  constructor(view: LogView, sequence: number, wasDamaged: boolean) {
    this.#view = view;
    this.#wasDamaged = wasDamaged;
    this.#certain = view.lastIndex;
    this.#last = view.lastIndex;
    this.#commit = Math.max(view.base.index, Math.min(view.hardState.commit, view.lastIndex));
    this.#sequence = sequence;
  }

  get sequence(): number {
    return this.#sequence;
  }

  /** Advances to record `sequence`. Any skipped records are lost. */
  #arrive(sequence: number): void {
    // A repeated sequence number is inconsistent, so nothing is salvaged.
    if (sequence <= this.#sequence) this.#isAmbiguous = true;
    if (sequence > this.#sequence + 1) {
      this.#hasGap = true;
      this.#isLastKnown = false;
      this.#isHardStateKnown = false;
    }
  }

  /** A segment's header repeats the hard state and the end of the log. */
  header(header: SegmentHeader): void {
    this.#arrive(header.firstSequence);
    this.#sequence = header.firstSequence - 1;
    this.#end(header.firstIndexExpected - 1);
    this.#adopt(header.hardState);
    this.#wasDamaged = header.damage !== undefined;
  }

  record(record: LogRecord): void {
    this.#arrive(record.sequence);
    this.#sequence = record.sequence;
    if (record.isRepaired) this.#wasDamaged = false;
    const { snapshot, entries, hardState } = record;
    if (snapshot !== undefined) this.#restart(snapshot.index);
    if (entries.length > 0) this.#append(entries);
    if (hardState !== undefined) this.#adopt(hardState);
  }

  #adopt(hardState: HardState): void {
    this.hardState = hardState;
    this.#isHardStateKnown = true;
    // After a gap, the commit index may refer to entries that have not been seen.
    if (!this.#hasGap) this.#commit = Math.max(this.#commit, hardState.commit);
  }

  #restart(index: Index): void {
    this.#entries.clear();
    this.#certain = Math.min(this.#certain, this.#commit);
    this.#end(index);
    this.#hasGap = false;
  }

  /** The log is known to end at `index` now. */
  #end(index: Index): void {
    if (index < this.#last) this.#cut(index);
    this.#last = index;
    this.#isLastKnown = true;
  }

  #append(entries: readonly Entry[]): void {
    const first = entries[0]!;
    if (this.#hasGap) this.#close(first.index - 1, first.term);
    else if (first.index > this.#last + 1) this.#isAmbiguous = true;
    this.#end(first.index - 1);
    for (const entry of entries) this.#entries.set(entry.index, entry);
    this.#last = first.index + entries.length - 1;
  }

  /** The gap ends before an entry of `term` whose predecessor is `before`. */
  #close(before: Index, term: Term | undefined): void {
    this.#hasGap = false;
    let end = before;
    while (end > this.#certain && !this.#entries.has(end)) end -= 1;
    if (term !== undefined && this.#term(end) === term) return;
    this.#cut(Math.min(end, this.#commit));
  }

  #term(index: Index): Term | undefined {
    return index <= this.#certain ? this.#view.term(index) : this.#entries.get(index)?.term;
  }

  #cut(last: Index): void {
    this.#certain = Math.min(this.#certain, last);
    for (const index of this.#entries.keys()) if (index > last) this.#entries.delete(index);
  }

  /**
   * Undefined if nothing after the damage is usable. `isEndGood`: the log's end is clean or torn.
   * `anchored`: the newest record known to have been durable.
   */
  finish(isEndGood: boolean, anchored: number): Salvage | undefined {
    const isLastKnown = this.#isLastKnown;
    if (this.#hasGap) this.#close(this.#last, undefined);
    if (this.#isAmbiguous) return undefined;
    if (this.#entries.size === 0 && this.#last <= this.#certain) return undefined;
    invariant(this.#certain <= this.#last, 'entries beyond the end of the log count as certain');
    const isEndKnown = isEndGood && isLastKnown && anchored <= this.#sequence;
    const isComplete = isEndKnown && this.#isHardStateKnown && !this.#wasDamaged;
    return { from: this.#certain + 1, last: this.#last, entries: this.#entries, isComplete };
  }
}
