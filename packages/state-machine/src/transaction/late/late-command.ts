import type { ByteString } from '@lockstep/model';
import { type CallerState, SINCE, undoes } from '@lockstep/model';
import type {
  ChangeEvent,
  LateCommand,
  LiveRecord,
  StateEvent,
  Transaction,
} from '../../contract.ts';
import {
  ABSENCE,
  ALL_MEMBERS,
  changedKeyOf,
  holderOf,
  keyHash,
  type MemberMark,
  markOf,
  memberHash,
  membersOf,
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

const endOf = ({ deadline }: LiveRecord): number => deadline || Number.POSITIVE_INFINITY;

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
    return (
      this.#protectsValues &&
      !this.#newer.isUnknown &&
      this.#tx.featureLevel >= SINCE.replacedValues
    );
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
    const { keyspace, key, record, previousNote } = event;
    const [newer, { session }, { lock }] = [this.#newer, this.#tx, keyspace];
    const holder = holderOf(keyspace, previous, previousNote);
    const members = membersOf(keyspace, previous, previousNote);
    if (members !== undefined) {
      // Several holders share one deadline, which their library keeps long enough for each.
      const staysShared = members.length > 1 && record?.token === previous.token;
      const mayConflict = this.#protectsValues || (previous.deadline !== 0 && !staysShared);
      const endsAll = record?.token !== previous.token && !this.hasChecked(key);
      return mayConflict && (this.#hasNewer(hash, members) || (endsAll && newer.has(hash)));
    }
    // A large collection's record does not name its holders.
    const isCollection = lock !== undefined && lock.ownerOf(previous.value) === undefined;
    const mayHaveHolders = isCollection && previous.deadline !== 0;
    if (holder === undefined) return (this.#protectsValues || mayHaveHolders) && newer.has(hash);
    if (lock !== undefined) {
      const isKept = record !== undefined && lock.ownerOf(record.value) === holder;
      if (isKept && endOf(record) >= endOf(previous)) return false;
    } else {
      // A key that clients put again and again is a value, whichever lease each gives it.
      const isKept =
        record !== undefined && (record.lease === previous.lease || previous.version > 1);
      // A session's epoch already orders its own commands.
      if (isKept || previous.lease === session?.lease)
        return this.#protectsValues && newer.has(hash);
    }
    return (
      newer.wasPassedOn(previous) ||
      newer.has(this.hasChecked(key) ? memberHash(hash, holder) : hash)
    );
  }

  #hasNewer(hash: number, names: readonly ByteString[]): boolean {
    const isNewer = (name: ByteString): boolean => this.#newer.has(memberHash(hash, name));
    return names.some(isNewer) || (this.#protectsValues && isNewer(ALL_MEMBERS));
  }
}
