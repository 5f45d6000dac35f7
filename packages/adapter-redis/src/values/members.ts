import { type ByteString, NameMap } from '@lockstep/model';
import { mark } from '@lockstep/state-machine';
import {
  elementsOf,
  elementValue,
  enlarge,
  putElement,
  readSteps,
  removeElement,
  spendOnElements,
  spendOnSorting,
} from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { everyKey } from '../state/scan.ts';
import { comesBefore, ScoreOrder } from '../state/score-order.ts';
import {
  type Collection,
  type Element,
  type ElementValue,
  elementBytes,
  type LargeCollection,
  sizeOf,
} from '../state/value.ts';
import { parseInteger } from '../wire/integer.ts';
import { dropFormer, putCollection, writing } from './access.ts';

/** Elements with names: members of sets and sorted sets, fields of hashes. */
export type NamedKind = 'set' | 'hash' | 'zset';

/** A collection that exceeds either limit becomes large, and does not become small again. */
const SMALL_ELEMENTS_MAX = 128;
const SMALL_BYTES_MAX = 4096;

/** Comparing so many names with each other costs less than hashing them. */
const COMPARED_NAMES_MAX = 8;

const NO_ELEMENTS: readonly Element[] = [];
const nameOf = ({ name }: Element): ByteString => name;

/** -1 if no element before `end` has the name. */
function positionOf(elements: readonly Element[], name: ByteString, end = elements.length): number {
  for (let at = 0; at < end; at++) if (elements[at]!.name === name) return at;
  return -1;
}

/** A repeated name gets its last value, at its first position. */
export function withoutRepeats(elements: readonly Element[]): readonly Element[] {
  if (elements.length <= COMPARED_NAMES_MAX && !elements.some(isRepeat)) return elements;
  const byName = new NameMap<Element>();
  for (const element of elements) byName.set(element.name, element);
  return [...byName.values()];
}

const isRepeat = ({ name }: Element, at: number, all: readonly Element[]): boolean =>
  positionOf(all, name, at) !== -1;

export function memberValue(
  execution: Execution,
  value: Collection | undefined,
  name: ByteString,
): ElementValue | undefined {
  // A small collection is searched linearly.
  execution.spend(readSteps(value) + ((value?.elements?.length ?? 0) >> 2) + (name.length >> 4));
  if (value === undefined) return undefined;
  if (value.elements === undefined) {
    return elementValue(execution.reader, execution.db, value, name);
  }
  const at = positionOf(value.elements, name);
  return at === -1 ? undefined : value.elements[at]!.value;
}

/**
 * Iterates by score in a sorted set, otherwise in record order, or hash order if large. Without
 * `mayStop` it charges up front, so an oversized collection fails before it is read.
 */
export function* membersOf(
  execution: Execution,
  value: Collection | undefined,
  mayStop = false,
): Generator<Element> {
  if (value === undefined) return;
  if (!mayStop) execution.spend(sizeOf(value) * readSteps(value));
  for (const element of inOrder(execution, value)) {
    if (mayStop) execution.spend(readSteps(value));
    execution.spendBytes(elementBytes(element));
    yield element;
  }
}

function inOrder(execution: Execution, value: Collection): Iterable<Element> {
  if (value.kind === 'zset') return scoresOf(execution, value).from(0, 1);
  if (value.elements === undefined) return byHash(execution, value);
  if (value.kind !== 'set') return value.elements;
  spendOnSorting(execution, value.elements.length);
  return integersFirst(value.elements);
}

function* byHash(execution: Execution, value: LargeCollection): Generator<Element> {
  const { reader, db } = execution;
  for (const name of everyKey(elementsOf(reader, db, value).names)) {
    // A set's members have no values to look up.
    yield { name, value: value.kind === 'set' ? null : elementValue(reader, db, value, name)! };
  }
}

/** As in Redis, a small set of only integers is returned in ascending order. */
function integersFirst(elements: readonly Element[]): readonly Element[] {
  const numbers = elements.map(({ name }) => parseInteger(name));
  if (numbers.includes(undefined)) return elements;
  const order = elements.map((element, i) => ({ element, number: numbers[i]! }));
  return order
    .sort((a, b) => (a.number < b.number ? -1 : a.number > b.number ? 1 : 0))
    .map(({ element }) => element);
}

/** A sorted set by score, a stream's runs by ID. */
export function scoresOf(
  { reader, db }: Pick<Execution, 'reader' | 'db'>,
  value: Collection,
): ScoreOrder {
  if (value.elements !== undefined) return ScoreOrder.of(value.elements);
  return elementsOf(reader, db, value).scores;
}

/** Picks up to `count` distinct members at random. A negative count allows repeats. */
export function chooseMembers(execution: Execution, value: Collection, count: number): Element[] {
  if (count < 0) {
    execution.spend(-count * 2 * readSteps(value));
    return Array.from({ length: -count }, () => chooseMembers(execution, value, 1)[0]!);
  }
  if (count >= sizeOf(value)) return [...membersOf(execution, value)];
  execution.spend(count * readSteps(value));
  const seed = execution.seed();
  const { reader, db } = execution;
  const chosen: Element[] = [];
  if (value.elements === undefined) {
    for (const name of elementsOf(reader, db, value).names.round(seed, count)) {
      chosen.push({ name, value: elementValue(reader, db, value, name)! });
    }
  } else {
    const { elements } = value;
    for (let i = 0; i < count; i++) chosen.push(elements[(seed + i) % elements.length]!);
  }
  for (const element of chosen) execution.spendBytes(elementBytes(element));
  return chosen;
}

/** Adds or replaces elements, whose names must be distinct. Returns how many are new. */
export function putMembers(
  execution: Execution,
  key: ByteString,
  kind: NamedKind,
  former: Collection | undefined,
  added: readonly Element[],
  effect: 'put' | 'adjusted' = 'put',
): number {
  const count = writeMembers(execution, key, kind, former, added);
  const keyspace = keyspaceOf(execution.db);
  const names = added.map(nameOf);
  const areHolds = execution.inScript === true && 'if-timed';
  mark(writing(execution), { keyspace, key, names, effect, isNew: count > 0, areHolds });
  return count;
}

function writeMembers(
  execution: Execution,
  key: ByteString,
  kind: NamedKind,
  former: Collection | undefined,
  added: readonly Element[],
): number {
  const before = former === undefined ? NO_ELEMENTS : former.elements;
  if (before !== undefined && staysSmall(before, added)) {
    // Each added element is searched for among the others.
    execution.spend((added.length * (before.length + added.length)) >> 1);
    const elements = merged(kind, before, added);
    putCollection(
      execution,
      key,
      former === undefined ? { kind, elements } : { ...former, elements },
    );
    return elements.length - before.length;
  }
  const tx = writing(execution);
  spendOnElements(tx, added.length);
  const large = enlarge(tx, execution.db, former ?? { kind, elements: [] });
  let { size } = large;
  for (const element of added) {
    if (elementValue(tx, execution.db, large, element.name) === undefined) size++;
    putElement(tx, execution.db, large, element);
  }
  putCollection(execution, key, { ...large, size });
  return size - sizeOf(former);
}

/** Replaces `target` with a command's result. An empty result deletes the key. */
export function storeMembers(
  execution: Execution,
  target: ByteString,
  kind: 'set' | 'zset',
  found: readonly Element[],
  event: ByteString,
): number {
  const replaces = execution.get(target) !== undefined;
  dropFormer(execution, target);
  if (replaces) writing(execution).delete(keyspaceOf(execution.db), target);
  if (found.length > 0) {
    putMembers(execution, target, kind, undefined, found);
    execution.notify(kind === 'set' ? 's' : 'z', event, target);
  } else if (replaces) execution.notify('g', 'del', target);
  return found.length;
}

/**
 * The elements must exist. Deletes the key if the collection becomes empty. `chosen` says how the
 * command chose them: a holder is released by name, a range has expired, and a pop takes jobs.
 */
export function removeMembers(
  execution: Execution,
  key: ByteString,
  value: Collection,
  names: readonly ByteString[],
  chosen: 'by name' | 'by range' | 'by pop',
  letter: string,
  event: ByteString,
): void {
  const tx = writing(execution);
  const size = sizeOf(value) - names.length;
  const keyspace = keyspaceOf(execution.db);
  const areHolds = chosen === 'by name' && Boolean(tx.get(keyspace, key)?.deadline);
  if (chosen === 'by pop') tx.late?.takes();
  if (value.elements === undefined) {
    spendOnElements(tx, names.length);
    for (const name of names) removeElement(tx, execution.db, value, name);
    if (size > 0) putCollection(execution, key, { ...value, size });
  } else if (size > 0) {
    const gone = new Set(names);
    const elements = value.elements.filter(({ name }) => !gone.has(name));
    putCollection(execution, key, { ...value, elements });
  }
  if (size === 0) tx.delete(keyspace, key);
  tx.late?.merged();
  mark(tx, { keyspace, key, names, effect: 'removed', areHolds });
  execution.notify(letter, event, key);
  if (size === 0) execution.notify('g', 'del', key);
}

export function staysSmall(before: readonly Element[], added: readonly Element[]): boolean {
  if (before.length + added.length > SMALL_ELEMENTS_MAX) return false;
  let bytes = 0;
  for (const element of before) bytes += elementBytes(element);
  for (const element of added) bytes += elementBytes(element);
  return bytes <= SMALL_BYTES_MAX;
}

/** The result is stored, so it has no room to grow: `push` would reserve some for 16 more. */
function merged(kind: NamedKind, before: readonly Element[], added: readonly Element[]): Element[] {
  const elements = before.concat(added);
  let count = before.length;
  for (const element of added) {
    let at = positionOf(elements, element.name, count);
    if (at === -1) at = count++;
    // In a sorted set, the element moves from there to its rank.
    for (; kind === 'zset' && at > 0 && comesBefore(element, elements[at - 1]!); at--)
      elements[at] = elements[at - 1]!;
    for (; kind === 'zset' && at + 1 < count && comesBefore(elements[at + 1]!, element); at++)
      elements[at] = elements[at + 1]!;
    elements[at] = element;
  }
  return count === elements.length ? elements : elements.slice(0, count);
}
