import { ascending, type ByteString, type Revision } from '@lockstep/model';
import type { EventSink, Replica } from '@lockstep/replica';
import type { AppliedTransaction } from '@lockstep/state-machine';
import { ETCD, type EtcdRecord } from '../state/keyspace.ts';
import type { Row } from '../state/selection.ts';
import { contains, type KeyRange } from '../wire/key-range.ts';

/**
 * Reads a range page by page as it was when this was created. It keeps the former record of each
 * key that changes ahead of it, so it does not depend on history, which a client may compact.
 */
export class PinnedRange implements EventSink {
  readonly revision: Revision;
  /** A snapshot replaced the state, so changes were missed. */
  isLost = false;
  isDone = false;
  readonly close: () => void;
  readonly #replica: Replica;
  #rest: KeyRange;
  /** Undefined for a key that did not exist. */
  readonly #former = new Map<ByteString, EtcdRecord | undefined>();
  /** The keys of `#former`. Once sorted, the lowest is last. */
  readonly #changed: ByteString[] = [];
  #isSorted = true;

  constructor(replica: Replica, range: KeyRange) {
    this.#replica = replica;
    this.#rest = range;
    this.revision = replica.state.revision;
    this.close = replica.subscribe(this);
  }

  transaction({ events }: AppliedTransaction): void {
    for (const event of events) {
      if (event.kind !== 'change' || event.keyspace !== ETCD) continue;
      const { key, revision, previous } = event;
      if (revision <= this.revision || !contains(this.#rest, key)) continue;
      if (this.#former.has(key)) continue;
      this.#former.set(key, previous as EtcdRecord | undefined);
      this.#changed.push(key);
      this.#isSorted = false;
    }
  }

  skipped(): void {
    this.isLost = true;
  }

  changed(): void {}

  /** The next rows, out of at most `keysMax` present keys and as many changed ones. */
  page(keysMax: number): Row[] {
    const changed = this.#changed;
    if (!this.#isSorted) changed.sort((a, b) => ascending(b, a));
    this.#isSorted = true;
    // The page ends before `end`. Undefined: it is the last.
    let end = changed.at(-1 - keysMax);
    let keys = 0;
    const rows: Row[] = [];
    const takeChanged = (): void => {
      const key = changed.pop()!;
      const record = this.#former.get(key);
      this.#former.delete(key);
      if (record !== undefined) rows.push({ key, record });
    };
    const { from, to } = this.#rest;
    this.#replica.state.range(ETCD, from, end ?? to, (key, record) => {
      if (keys++ === keysMax) {
        end = key;
        return false;
      }
      while (changed.length > 0 && changed.at(-1)! < key) takeChanged();
      if (changed.at(-1) === key) takeChanged();
      else rows.push({ key, record });
      return true;
    });
    while (changed.length > 0 && (end === undefined || changed.at(-1)! < end)) takeChanged();
    if (end === undefined) this.isDone = true;
    else this.#rest = { from: end, to, single: false };
    return rows;
  }
}
