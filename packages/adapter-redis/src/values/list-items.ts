import type { ByteString } from '@lockstep/model';
import {
  dropElements,
  elementValue,
  enlarge,
  putElement,
  readSteps,
  removeElement,
  spendOnElements,
} from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { numberKey } from '../state/element-index.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { type Collection, type Element, type LargeCollection, sizeOf } from '../state/value.ts';
import { putCollection, writing } from './access.ts';
import { staysSmall } from './members.ts';

/**
 * A small list is an array. A large list's items have consecutive positions, so an index maps to a
 * position, and either end grows without moving other items.
 */
export type End = 'head' | 'tail';

const asElement = (text: ByteString): Element => ({ name: '', value: text });

export function itemAt(execution: Execution, list: Collection, index: number): ByteString {
  execution.spend(readSteps(list));
  return readItem(execution, list, index);
}

/** It spends no steps. */
export function storedItem(execution: Execution, list: Collection, index: number): ByteString {
  return (
    list.elements === undefined
      ? elementValue(execution.reader, execution.db, list, numberKey(list.first + index))
      : list.elements[index]!.value
  ) as ByteString;
}

function readItem(execution: Execution, list: Collection, index: number): ByteString {
  const text = storedItem(execution, list, index);
  execution.spendBytes(text.length);
  return text;
}

/** Items with from ≤ index < to. */
export function itemsOf(
  execution: Execution,
  list: Collection | undefined,
  from = 0,
  to = sizeOf(list),
): ByteString[] {
  execution.spend(Math.max(0, to - from) * readSteps(list));
  const items: ByteString[] = [];
  for (let i = from; i < to; i++) items.push(readItem(execution, list!, i));
  return items;
}

/** Adds items one after another at one end. Returns the new length. */
export function pushItems(
  execution: Execution,
  key: ByteString,
  list: Collection | undefined,
  items: readonly ByteString[],
  end: End,
): number {
  const added = items.map(asElement);
  const before = list === undefined ? [] : list.elements;
  if (before !== undefined && staysSmall(before, added)) {
    const elements = end === 'tail' ? before.concat(added) : added.reverse().concat(before);
    putCollection(execution, key, { ...list, kind: 'list', elements });
    return elements.length;
  }
  const tx = writing(execution);
  spendOnElements(tx, items.length);
  const large = enlarge(tx, execution.db, list ?? { kind: 'list', elements: [] });
  let { first, size } = large;
  for (const value of items) {
    const position = end === 'tail' ? first + size : --first;
    putElement(tx, execution.db, large, { name: numberKey(position), value });
    size++;
  }
  putCollection(execution, key, { ...large, first, size });
  return size;
}

/** Takes up to `count` items from one end, the outermost first. */
export function popItems(
  execution: Execution,
  key: ByteString,
  list: Collection,
  count: number,
  end: End,
): ByteString[] {
  const size = sizeOf(list);
  const taken = Math.min(count, size);
  execution.tx?.late?.takes();
  const from = end === 'head' ? 0 : size - taken;
  const items = itemsOf(execution, list, from, from + taken);
  trimList(execution, key, list, end === 'head' ? taken : 0, end === 'head' ? size : from);
  return end === 'head' ? items : items.reverse();
}

/** Keeps the items with from ≤ index < to. Deletes the key if none is left. */
export function trimList(
  execution: Execution,
  key: ByteString,
  list: Collection,
  from: number,
  to: number,
): void {
  if (to <= from) {
    dropElements(writing(execution), execution.db, list);
    writing(execution).delete(keyspaceOf(execution.db), key);
    return;
  }
  if (list.elements !== undefined) {
    putCollection(
      execution,
      key,
      { ...list, elements: list.elements.slice(from, to) },
      to - from === sizeOf(list),
    );
    return;
  }
  execution.spend(from + list.size - to);
  spendOnElements(writing(execution), from + list.size - to);
  for (let i = 0; i < from; i++) removeItem(execution, list, i);
  for (let i = to; i < list.size; i++) removeItem(execution, list, i);
  putCollection(
    execution,
    key,
    { ...list, first: list.first + from, size: to - from },
    to - from === list.size,
  );
}

export function replaceItem(
  execution: Execution,
  key: ByteString,
  list: Collection,
  index: number,
  text: ByteString,
): void {
  if (list.elements === undefined) {
    writeItem(execution, list, index, text);
    putCollection(execution, key, list, false);
    return;
  }
  const elements = list.elements.with(index, asElement(text));
  const value = { ...list, elements };
  const kept = staysSmall(elements, []) ? value : enlarge(writing(execution), execution.db, value);
  putCollection(execution, key, kept, false);
}

/** Inserts an item before `index`, and moves the items on the shorter side. */
export function insertItem(
  execution: Execution,
  key: ByteString,
  list: Collection,
  index: number,
  text: ByteString,
): void {
  if (list.elements !== undefined && staysSmall(list.elements, [asElement(text)])) {
    const elements = list.elements.toSpliced(index, 0, asElement(text));
    putCollection(execution, key, { ...list, elements });
    return;
  }
  const large = enlarge(writing(execution), execution.db, list);
  const { first, size } = large;
  if (2 * index > size) {
    for (let i = size; i > index; i--) {
      writeItem(execution, large, i, itemAt(execution, large, i - 1));
    }
    writeItem(execution, large, index, text);
    putCollection(execution, key, { ...large, size: size + 1 });
    return;
  }
  for (let i = 0; i < index; i++) {
    writeItem(execution, large, i - 1, itemAt(execution, large, i));
  }
  writeItem(execution, large, index - 1, text);
  putCollection(execution, key, { ...large, first: first - 1, size: size + 1 });
}

/** `indexes` must be ascending and non-empty. The items on the shorter side close the gaps. */
export function removeItems(
  execution: Execution,
  key: ByteString,
  list: Collection,
  indexes: readonly number[],
): void {
  const gone = new Set(indexes);
  const size = sizeOf(list);
  if (list.elements !== undefined) {
    const elements = list.elements.filter((_, i) => !gone.has(i));
    if (elements.length > 0) putCollection(execution, key, { ...list, elements });
    else writing(execution).delete(keyspaceOf(execution.db), key);
    execution.tx?.late?.merged();
    return;
  }
  const [lowest, highest] = [indexes[0]!, indexes.at(-1)!];
  const atTail = lowest + highest >= size;
  const step = atTail ? 1 : -1;
  let to = atTail ? lowest : highest;
  for (let i = to; i >= 0 && i < size; i += step) {
    if (gone.has(i)) continue;
    writeItem(execution, list, to, itemAt(execution, list, i));
    to += step;
  }
  if (atTail) trimList(execution, key, list, 0, to);
  else trimList(execution, key, list, to + 1, size);
  execution.tx?.late?.merged();
}

function writeItem(execution: Execution, list: LargeCollection, index: number, text: ByteString) {
  const element = { name: numberKey(list.first + index), value: text };
  spendOnElements(writing(execution), 1);
  putElement(writing(execution), execution.db, list, element);
}

function removeItem(execution: Execution, list: LargeCollection, index: number): void {
  removeElement(writing(execution), execution.db, list, numberKey(list.first + index));
}
