import type { ByteString } from '@lockstep/model';
import {
  type AnyKeyspace,
  type KeyspaceIndex,
  type LiveRecord,
  recordMemory,
} from '@lockstep/state-machine';
import { ScanIndex } from './scan.ts';
import { ScoreOrder } from './score-order.ts';
import type { ElementValue } from './value.ts';

/** Bytes of a collection's number in front of each of its elements' keys. */
const ID_BYTES = 6;

/** The number is big-endian, so a collection's elements are adjacent in the checkpoint. */
export function elementKey(collection: number, name: ByteString): ByteString {
  return numberKey(collection) + name;
}

/** Encodes a number below 2^48 as six bytes that sort in numeric order. */
export function numberKey(number: number): ByteString {
  const high = Math.floor(number / 2 ** 24);
  const low = number % 2 ** 24;
  return String.fromCharCode(
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  );
}

export function numberOf(key: ByteString): number {
  let number = 0;
  for (let i = 0; i < ID_BYTES; i++) number = number * 256 + key.charCodeAt(i);
  return number;
}

/** Positions in a page of `searchedPages`. */
export const PAGE_ITEMS = 64;

/** The elements of one large collection. */
export interface ElementNames {
  /** Ordered by the hash of the name, so the order does not depend on history. */
  readonly names: ScanIndex;
  /** A sorted set's members by score, or a stream's runs by ID. Empty for other types. */
  readonly scores: ScoreOrder;
  /** What they count against a tenant's quota. */
  memoryBytes: number;
  /** A cache of the list items that searches have read, by position. A change drops its page. */
  searchedPages?: Map<number, (ByteString | undefined)[]>;
}

export class ElementIndex implements KeyspaceIndex<ElementValue> {
  readonly #collections = new Map<number, ElementNames>();
  readonly #keyspace: AnyKeyspace;

  constructor(keyspace: AnyKeyspace) {
    this.#keyspace = keyspace;
  }

  changed(
    key: ByteString,
    before: LiveRecord<ElementValue> | undefined,
    after: LiveRecord<ElementValue> | undefined,
  ): void {
    const collection = numberOf(key);
    let elements = this.#collections.get(collection);
    if (elements === undefined) {
      elements = { names: new ScanIndex(), scores: new ScoreOrder(), memoryBytes: 0 };
      this.#collections.set(collection, elements);
    }
    elements.memoryBytes += recordMemory(this.#keyspace, key, after);
    elements.memoryBytes -= recordMemory(this.#keyspace, key, before);
    const name = key.slice(ID_BYTES);
    elements.names.changed(name, before, after);
    elements.searchedPages?.delete(Math.floor(numberOf(name) / PAGE_ITEMS));
    const from = rankValue(before?.value);
    const to = rankValue(after?.value);
    // A stream's run keeps its position when it gets another entry.
    if (from !== undefined && Object.is(from, to)) return;
    if (from !== undefined) elements.scores.remove({ name, value: from });
    if (to !== undefined) elements.scores.add({ name, value: to });
    if (elements.names.isEmpty) this.#collections.delete(collection);
  }

  of(collection: number): ElementNames | undefined {
    return this.#collections.get(collection);
  }
}

/** The sort key that precedes the name. Undefined for elements without an order. */
function rankValue(value: ElementValue | undefined): number | undefined {
  if (typeof value === 'number') return value;
  return Array.isArray(value) ? 0 : undefined;
}
