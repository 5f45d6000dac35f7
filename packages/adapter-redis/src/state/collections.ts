import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import {
  type KeyspaceDefinition,
  MEMORY_LIMIT_LEVEL,
  type StateReader,
  type Transaction,
} from '@lockstep/state-machine';
import {
  ElementIndex,
  type ElementNames,
  elementKey,
  numberKey,
  numberOf,
} from './element-index.ts';
import { DATABASES, elementsTable, FIRST_ELEMENTS_TABLE, INSTANCES } from './keyspace-numbers.ts';
import { everyKey } from './scan.ts';
import {
  type Collection,
  type Element,
  type ElementValue,
  elementCodec,
  type LargeCollection,
  type RedisValue,
} from './value.ts';

/** Steps of the budget for an element that is written or removed, its name found already. It takes
 * about 4 µs, image and all: ten thousand are what the others may be kept waiting for. */
const ELEMENT_STEPS = 100;
const SHORT_NAME_BYTES = 1024;
/** For one that is read: out of the record of a small collection, or as a record of its own. */
const SMALL_READ_STEPS = 8;
const LARGE_READ_STEPS = 24;

/** Elements freed in the transaction that drops their collection, and in each one after it. */
const FREED_AT_ONCE = 100;
/** Without further commands, so many times that are freed whenever time advances. */
const ROUNDS_PER_EXPIRY = 10;

/** `redis/N/elements`: the elements of the large collections of a database. */
export const elementKeyspaces: readonly KeyspaceDefinition<ElementValue>[] = Array.from(
  { length: DATABASES + INSTANCES },
  (_, db) => ({
    id: elementsTable(db),
    name: `redis/${db}/elements`,
    // The revision is that of the collection's own record.
    unnumbered: true,
    holdsElements: true,
    history: false,
    ordered: false,
    codec: elementCodec,
    index: () => new ElementIndex(),
  }),
);

/** Under no key: the last number given to a collection. */
const LAST_NUMBER = '';

/** `redis/collections`: the last number, and the database of each dropped one not yet freed. */
export const collectionKeyspace: KeyspaceDefinition<number> = {
  id: FIRST_ELEMENTS_TABLE + DATABASES,
  name: 'redis/collections',
  unnumbered: true,
  history: false,
  ordered: true,
  codec: {
    encode: (writer: BinaryWriter, value: number) => void writer.varint(value),
    decode: (reader: BinaryReader) => reader.varint(),
    sizeBytes: () => 8,
  },
  expired(tx, key, { value: db }): void {
    for (let round = 0; round < ROUNDS_PER_EXPIRY; round++) {
      if (!freeSome(tx, db, numberOf(key))) continue;
      tx.delete(collectionKeyspace, key);
      return;
    }
    noteDropped(tx, key, db);
  },
};

/** A number for a new large collection; never given twice. */
function newCollection(tx: Transaction): number {
  const number = (tx.get(collectionKeyspace, LAST_NUMBER)?.value ?? 0) + 1;
  tx.put(collectionKeyspace, LAST_NUMBER, number);
  return number;
}

/** Names of the elements of a large collection, and their order by score. */
export function elementsOf(
  reader: StateReader,
  db: number,
  { number }: LargeCollection,
): ElementNames {
  return reader.index<ElementIndex>(elementKeyspaces[db]!).of(number)!;
}

/** Value of an element of a large collection; undefined when there is none of that name. */
export function elementValue(
  reader: StateReader,
  db: number,
  { number }: LargeCollection,
  name: ByteString,
): ElementValue | undefined {
  return reader.get(elementKeyspaces[db]!, elementKey(number, name))?.value;
}

/** Steps for reading one element of that collection, beside its bytes. */
export function readSteps(value: Collection | undefined): number {
  return value === undefined || value.elements !== undefined ? SMALL_READ_STEPS : LARGE_READ_STEPS;
}

export function spendOnSorting(execution: Pick<Transaction, 'spend'>, count: number): void {
  execution.spend(2 * count * (32 - Math.clz32(count)));
}

/** What would be too much is refused before it writes: to write and undo it takes as long. */
export function spendOnElements(tx: Transaction, count: number): void {
  tx.spend(ELEMENT_STEPS * count);
}

/** Members of the first release count a long key like any other argument. */
const LONG_NAME_LEVEL = 2;

/** A key or an element's name that is written is hashed several times over. */
export function spendOnName(tx: Transaction, { length }: ByteString): void {
  if (length > SHORT_NAME_BYTES && tx.featureLevel >= LONG_NAME_LEVEL) tx.spend(length);
}

/** The caller has spent on it, but for its name. */
export function putElement(
  tx: Transaction,
  db: number,
  { number }: LargeCollection,
  { name, value }: Element,
): void {
  spendOnName(tx, name);
  tx.put(elementKeyspaces[db]!, elementKey(number, name), value);
}

export function removeElement(
  tx: Transaction,
  db: number,
  { number }: LargeCollection,
  name: ByteString,
): void {
  tx.delete(elementKeyspaces[db]!, elementKey(number, name));
}

/** Position of the first item of a list whose items move into records: room on both sides. */
const MIDDLE = 2 ** 47;

/** Moves the elements of a small collection into records of their own; a large one stays as is. */
export function enlarge(tx: Transaction, db: number, value: Collection): LargeCollection {
  if (value.elements === undefined) return value;
  const { elements, ...rest } = value;
  const isList = value.kind === 'list';
  const first = isList ? MIDDLE : 0;
  const large = { ...rest, number: newCollection(tx), size: elements.length, first };
  spendOnElements(tx, elements.length);
  elements.forEach((element, i) => {
    const item = isList ? { name: numberKey(first + i), value: element.value } : element;
    putElement(tx, db, large, item);
  });
  return large;
}

/**
 * The record that owned the elements of `value` is gone, or about to be. A large collection is
 * freed by and by, so that dropping it costs no more than a small one.
 */
export function dropElements(tx: Transaction, db: number, value: RedisValue): void {
  if (value.kind === 'string' || value.elements !== undefined) return;
  tx.spend(Math.min(value.size, FREED_AT_ONCE));
  if (freeSome(tx, db, value.number)) return;
  noteDropped(tx, numberKey(value.number), db);
}

/** The deadline makes the memory return even if no Redis command follows. */
function noteDropped(tx: Transaction, key: ByteString, db: number): void {
  const isTimed = tx.featureLevel >= MEMORY_LIMIT_LEVEL;
  tx.put(collectionKeyspace, key, db, isTimed ? { deadline: tx.time + 1 } : undefined);
}

/** Frees some of what was dropped before, oldest collection first. */
export function freeDropped(tx: Transaction): void {
  // The number under no key is not a dropped collection.
  if (tx.size(collectionKeyspace) < 2) return;
  let dropped: { readonly key: ByteString; readonly db: number } | undefined;
  tx.range(collectionKeyspace, '\0', undefined, (key, { value }) => {
    dropped = { key, db: value };
    return false;
  });
  if (dropped === undefined) return;
  const { key, db } = dropped;
  const done = freeSome(tx, db, numberOf(key));
  if (done) tx.delete(collectionKeyspace, key);
}

/** True when nothing is left of it. */
function freeSome(tx: Transaction, db: number, number: number): boolean {
  const elements = tx.index<ElementIndex>(elementKeyspaces[db]!).of(number);
  const page = elements?.names.page(0, FREED_AT_ONCE);
  if (page === undefined) return true;
  for (const name of page.keys) tx.delete(elementKeyspaces[db]!, elementKey(number, name));
  return page.next === 0;
}

/** The same elements once more, for another key or another database. */
export function duplicateElements(
  tx: Transaction,
  from: number,
  to: number,
  value: LargeCollection,
  visited: (element: Element) => void,
): LargeCollection {
  spendOnElements(tx, value.size);
  const copy = { ...value, number: newCollection(tx) };
  for (const name of everyKey(elementsOf(tx, from, value).names)) {
    const element = { name, value: elementValue(tx, from, value, name)! };
    visited(element);
    putElement(tx, to, copy, element);
  }
  return copy;
}
