import type { ClusterTimeMs, Index, Revision } from '@lockstep/model';
import type {
  AnyKeyspace,
  AppliedTransaction,
  LiveRecord,
  StateView,
} from '@lockstep/state-machine';
import type { Deletion } from '../format/index.ts';

/** A loss is large from this many keys, or from `KEYS_MIN` if they are half of the keyspace. */
const KEYS_LARGE = 100;
const KEYS_MIN = 5;
/** A client deletes a tree node by node. After this pause, the next deletion is another one. */
const PAUSE_MS = 1000;
const KEPT_MAX = 500;

interface Loss {
  readonly start: Omit<Deletion, 'keys'>;
  /** Deleted minus created keys since the start: at present, and at most. */
  net: number;
  keys: number;
  /** When `keys` last rose. */
  time: ClusterTimeMs;
  index: Index;
  /** The entry that made it large. */
  largeAt?: Index;
}

interface Counted {
  size: number;
  loss?: Loss | undefined;
}

/** Locks and caches come and go all the time, so keys that would expire do not count. */
const lasts = ({ lease, deadline }: LiveRecord): boolean => lease === 0 && deadline === 0;

/** Notices large deletions while entries are applied. */
export class Deletions {
  readonly #counted = new Map<AnyKeyspace, Counted>();
  readonly #large: Loss[] = [];

  /** Call it at the start, and when a snapshot has replaced the state. */
  count(state: StateView, keyspaces: readonly AnyKeyspace[]): void {
    for (const one of keyspaces) this.#counted.set(one, { size: state.size(one) });
  }

  /** `index` is the transaction's entry, and `revision` the revision before that entry. */
  note({ events, time, wall }: AppliedTransaction, index: Index, revision: Revision): void {
    for (const event of events) {
      if (event.kind !== 'change' && event.kind !== 'clear') continue;
      const counted = this.#counted.get(event.keyspace);
      if (counted === undefined) continue;
      const isClear = event.kind === 'clear';
      const keysBefore = counted.size;
      const record = isClear ? undefined : (event.record ?? event.previous);
      const lost = isClear ? keysBefore : Number(!event.record) - Number(!event.previous);
      counted.size -= lost;
      if (lost === 0 || (record !== undefined && !lasts(record))) continue;
      let { loss } = counted;
      if (lost < 0) {
        if (loss !== undefined && --loss.net === 0) counted.loss = undefined;
        continue;
      }
      if (loss === undefined || isClear || time - loss.time > PAUSE_MS) {
        const start = { index, wall, revision, keyspace: event.keyspace.name, keysBefore };
        loss = { start, net: 0, keys: 0, time, index };
        counted.loss = loss;
      }
      loss.net += lost;
      if (loss.net <= loss.keys) continue;
      loss.keys = loss.net;
      loss.time = time;
      loss.index = index;
      if (loss.largeAt === undefined && (isClear || isLarge(loss))) this.#keep(loss);
    }
  }

  #keep(loss: Loss): void {
    loss.largeAt = loss.index;
    if (this.#large.push(loss) > KEPT_MAX) this.#large.shift();
  }

  /** A deletion that goes on over several pieces is in each of them, with the count so far. */
  within(first: Index, last: Index): Deletion[] {
    return this.#large
      .filter(({ largeAt, index }) => largeAt! <= last && index >= first)
      .map(({ start, keys }) => ({ ...start, keys }));
  }
}

const isLarge = ({ keys, start }: Loss): boolean =>
  keys >= KEYS_LARGE || (keys >= KEYS_MIN && 2 * keys >= start.keysBefore);
