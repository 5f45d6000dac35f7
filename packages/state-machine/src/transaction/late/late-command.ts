import type { ByteString } from '@lockstep/model';
import { type CallerState, undoes } from '@lockstep/model';
import type {
  ChangeEvent,
  LateCommand,
  LiveRecord,
  StateEvent,
  Transaction,
} from '../../contract.ts';
import { holdChangeOf } from './hold-change.ts';
import {
  ABSENCE,
  ALL_MEMBERS,
  changedKeyOf,
  holderOf,
  keyHash,
  type MemberMark,
  markOf,
  memberHash,
  timedKeys,
} from './marks.ts';
import { buildsOnSkipped, replacedOverwrites } from './overwrites.ts';

/** What has changed since a late command arrived. */
export interface Newer {
  readonly isEmpty: boolean;
  /** The leader could not tell, so `has` is true for every hash. */
  readonly isUnknown: boolean;
  readonly has: (hash: number) => boolean;
  /** An expiry that the leader had not applied may have passed this lock to a waiter. */
  wasPassedOn(record: LiveRecord | undefined): boolean;
}

export type JudgedTransaction = Transaction & { readonly events: readonly StateEvent[] };

/**
 * Finds the effects of one command whose caller may have given up. The model's late/rules.ts says
 * which of them undo it. Ending a newer hold always does, because a waiting caller has no judge.
 */
export class LateJudge implements LateCommand {
  readonly #tx: JudgedTransaction;
  readonly #newer: Newer;
  readonly #state: CallerState;
  readonly #checked = new Set<ByteString>();
  readonly #merged = new Set<StateEvent | undefined>();
  #takes = false;

  constructor(tx: JudgedTransaction, newer: Newer, state: CallerState) {
    this.#tx = tx;
    this.#newer = newer;
    this.#state = state;
  }

  get #protectsValues(): boolean {
    return undoes(this.#state, 'replacesValue');
  }

  get #forbidsTaking(): boolean {
    return undoes(this.#state, 'takes');
  }

  get #knowsOverwrites(): boolean {
    return this.#protectsValues && !this.#newer.isUnknown;
  }

  /** Defined if undoing the command leaves no hole. */
  get replaced(): readonly number[] | undefined {
    return this.#knowsOverwrites ? replacedOverwrites(this.#tx.events, this.#newer.has) : undefined;
  }

  checked(key: ByteString): void {
    this.#checked.add(key);
  }

  hasChecked(key: ByteString): boolean {
    return this.#checked.has(key);
  }

  merged(): void {
    this.#merged.add(this.#tx.events.findLast(({ kind }) => kind === 'change'));
  }

  takes(): void {
    this.#takes = true;
  }

  /** Call this after the procedure, and before waiters are served. */
  get isForbidden(): boolean {
    if (this.#forbidsTaking && this.#takes) return true;
    const { events, origin } = this.#tx;
    if (
      this.#knowsOverwrites &&
      events.some((one) => buildsOnSkipped(one, origin, this.#newer.has))
    )
      return true;
    const timed = timedKeys(events);
    const created = new Set<number>();
    return events.some((event) => {
      const marked = markOf(event);
      if (marked !== undefined && 'names' in marked) return this.#forbidsMembers(marked, timed);
      const hash = changedKeyOf(event);
      if (hash === undefined || created.has(hash)) return false;
      if (event.kind === 'clear') return !this.#newer.isEmpty;
      if (event.kind !== 'change') return this.#newer.has(hash);
      if (event.previous === undefined) created.add(hash);
      // A share's release is merged, and its holder may just have been given that share.
      if (this.#merged.has(event))
        return this.#releasesShare(event) && this.#newer.wasPassedOn(event.previous);
      return event.previous === undefined
        ? this.#forbidsNew(event, hash)
        : this.#forbidsChange(event, event.previous, hash);
    });
  }

  #releasesShare({ key, previousNote }: ChangeEvent): boolean {
    return previousNote?.sharers !== undefined && this.hasChecked(key);
  }

  #forbidsMembers(marked: MemberMark, timed: ReadonlySet<ByteString>): boolean {
    const { keyspace, key, names, effect, isNew } = marked;
    const areHolds = marked.areHolds === 'if-timed' ? timed.has(key) : marked.areHolds;
    if (this.#forbidsTaking && areHolds && isNew) return true;
    // A holder's count of holds is no shared counter.
    const mayConflict =
      effect === 'adjusted'
        ? areHolds && this.hasChecked(key)
        : this.#protectsValues || (areHolds && effect === 'removed');
    return mayConflict && this.#hasNewer(keyHash(keyspace, key), names);
  }

  #forbidsNew({ keyspace, key, record }: ChangeEvent, hash: number): boolean {
    const newer = this.#newer;
    const isHold = holderOf(keyspace, record, this.#tx.lockNote(keyspace, key)) !== undefined;
    if (this.#forbidsTaking && isHold) return true;
    if (this.#protectsValues) return newer.has(hash) || newer.has(keyspace.id);
    // A contender that has deleted its key before the key existed has given this command up.
    const isContender = isHold && keyspace.lock === undefined && this.#tx.session === undefined;
    return isContender && newer.has(memberHash(hash, ABSENCE));
  }

  #forbidsChange(event: ChangeEvent, previous: LiveRecord, hash: number): boolean {
    const newer = this.#newer;
    const change = holdChangeOf(event, previous, this.#tx.session);
    const isChecked = this.hasChecked(event.key);
    switch (change.kind) {
      case 'keeps-hold':
        return false;
      case 'changes-value':
        return this.#protectsValues && newer.has(hash);
      case 'may-end-unknown-holds':
        return newer.has(hash);
      case 'ends-hold':
        return (
          newer.wasPassedOn(previous) ||
          newer.has(isChecked ? memberHash(hash, change.holder) : hash)
        );
      case 'changes-members': {
        if (!this.#protectsValues && !change.mayEndHolds) return false;
        return (
          this.#hasNewer(hash, change.members) || (change.endsAll && !isChecked && newer.has(hash))
        );
      }
    }
  }

  #hasNewer(hash: number, names: readonly ByteString[]): boolean {
    const isNewer = (name: ByteString): boolean => this.#newer.has(memberHash(hash, name));
    return names.some(isNewer) || (this.#protectsValues && isNewer(ALL_MEMBERS));
  }
}
