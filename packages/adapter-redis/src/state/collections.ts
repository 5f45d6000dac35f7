import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import { countWork, SINCE, takeWork, WORK } from '@lockstep/model';
import {
  type KeyspaceDefinition,
  RECORD_OVERHEAD_BYTES,
  type StateReader,
  type Transaction,
} from '@lockstep/state-machine';
import type { Execution } from './command.ts';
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

/**
 * Budget steps to write or remove one element. That takes about 4 µs including the checkpoint, and
 * the budget allows about ten thousand before other clients wait too long.
 */
const ELEMENT_STEPS = 100;
const SHORT_NAME_BYTES = 1024;
/** Steps to read one element of a small and of a large collection. */
const SMALL_READ_STEPS = 8;
const LARGE_READ_STEPS = 24;

/** Elements freed in the transaction that drops their collection, and in each one after it. */
const FREED_AT_ONCE = 100;
/** Batches freed each time cluster time advances, even if no command arrives. */
const ROUNDS_PER_EXPIRY = 10;

/** `redis/N/elements`: the elements of the large collections of a database. */
export const elementKeyspaces: readonly KeyspaceDefinition<ElementValue>[] = Array.from(
  { length: DATABASES + INSTANCES },
  (_, db) => ({
    id: elementsTable(db),
    name: `redis/${db}/elements`,
    // Elements use the revision of their collection's record.
    unnumbered: true,
    holdsElements: true,
    // They count as part of their collection's record.
    tenants: 'shared',
    history: false,
    ordered: false,
    codec: elementCodec,
    index: ({ definition }) => new ElementIndex(definition),
  }),
);

/** The empty key holds the last collection number issued. */
const LAST_NUMBER = '';

/** `redis/collections`: the last number, and the database of each collection still to be freed. */
export const collectionKeyspace: KeyspaceDefinition<number> = {
  id: FIRST_ELEMENTS_TABLE + DATABASES,
  name: 'redis/collections',
  tenants: 'shared',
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

/** Collection numbers are never reused. */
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

/** The memory of a large collection's elements; 0 for any other value. */
export function elementBytes(reader: StateReader, db: number, value: RedisValue): number {
  if (value.kind === 'string' || value.elements !== undefined) return 0;
  return reader.index<ElementIndex>(elementKeyspaces[db]!).of(value.number)?.memoryBytes ?? 0;
}

export function elementValue(
  reader: StateReader,
  db: number,
  { number }: LargeCollection,
  name: ByteString,
): ElementValue | undefined {
  return reader.get(elementKeyspaces[db]!, elementKey(number, name))?.value;
}

/** What each key counts against the quota, including the elements of a large collection. */
export function* keySizes(
  reader: StateReader,
  db: number,
  keyspace: KeyspaceDefinition<RedisValue>,
): Iterable<[ByteString, number] | undefined> {
  const elementBytes = new Map<number, number>();
  for (const [key, { value }] of reader.eachRecord(elementKeyspaces[db]!)) {
    const bytes = RECORD_OVERHEAD_BYTES + key.length + elementCodec.sizeBytes(value);
    yield void elementBytes.set(numberOf(key), (elementBytes.get(numberOf(key)) ?? 0) + bytes);
  }
  for (const [key, { value }] of reader.eachRecord(keyspace)) {
    const isLarge = value.kind !== 'string' && value.elements === undefined;
    const elements = isLarge ? (elementBytes.get(value.number) ?? 0) : 0;
    yield [key, RECORD_OVERHEAD_BYTES + key.length + keyspace.codec.sizeBytes(value) + elements];
  }
}

/** Steps to read one element of the collection, not counting its bytes. */
export function readSteps(value: Collection | undefined): number {
  return value === undefined || value.elements !== undefined ? SMALL_READ_STEPS : LARGE_READ_STEPS;
}

/** A sorted set's order has the names and scores, so a range looks up no element. */
export function spendOnRange(execution: Execution, set: Collection, count: number): void {
  const isMeasured = execution.reader.featureLevel >= SINCE.measuredCosts;
  execution.spend(count * (isMeasured ? SMALL_READ_STEPS : readSteps(set)));
}

export function spendOnSorting(execution: Pick<Transaction, 'spend'>, count: number): void {
  execution.spend(2 * count * (32 - Math.clz32(count)));
}

/** Call before writing: writing too much and undoing it would stall apply all the same. */
export function spendOnElements(tx: Transaction, count: number): void {
  tx.spend(ELEMENT_STEPS * count);
}

/** Charges for a long key or element name, which a write hashes several times. */
export function spendOnName(tx: Transaction, { length }: ByteString): void {
  if (length > SHORT_NAME_BYTES && tx.featureLevel >= SINCE.redisCosts) tx.spend(length);
}

/** Charges only for the name. The caller must have called `spendOnElements`. */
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
  // The steps were paid in advance, but heartbeats need the meter to run during a long trim.
  countWork(WORK.visit);
  tx.delete(elementKeyspaces[db]!, elementKey(number, name));
}

/** Position of the first item when a list becomes large. It leaves room at both ends. */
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
 * Call when the record of `value` is removed. A large collection is freed in batches, so that
 * dropping it costs no more than dropping a small one.
 */
export function dropElements(tx: Transaction, db: number, value: RedisValue): void {
  if (value.kind === 'string' || value.elements !== undefined) return;
  tx.spend(Math.min(value.size, FREED_AT_ONCE));
  if (freeSome(tx, db, value.number)) return;
  noteDropped(tx, numberKey(value.number), db);
}

/** The deadline frees the elements even if no Redis command follows. */
function noteDropped(tx: Transaction, key: ByteString, db: number): void {
  const isTimed = tx.featureLevel >= SINCE.memoryLimit;
  tx.put(collectionKeyspace, key, db, isTimed ? { deadline: tx.time + 1 } : undefined);
}

/** Frees one batch of the oldest dropped collection. */
export function freeDropped(tx: Transaction): void {
  // Another client may have dropped it, so the scheduler must not charge this command.
  const ownWork = takeWork();
  // One record is LAST_NUMBER, which is not a dropped collection.
  if (tx.size(collectionKeyspace) > 1) freeOldest(tx);
  takeWork();
  countWork(ownWork);
}

function freeOldest(tx: Transaction): void {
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

/** Returns true when the collection is completely freed. */
function freeSome(tx: Transaction, db: number, number: number): boolean {
  const elements = tx.index<ElementIndex>(elementKeyspaces[db]!).of(number);
  const page = elements?.names.page(0, FREED_AT_ONCE);
  if (page === undefined) return true;
  for (const name of page.keys) tx.delete(elementKeyspaces[db]!, elementKey(number, name));
  return page.next === 0;
}

/** Copies a large collection's elements, for another key or database. */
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
