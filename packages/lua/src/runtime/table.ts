import { disguise, isGuessable } from './table-key.ts';
import type { LuaValue } from './value.ts';

class HashEntry {
  readonly key: LuaValue;
  value: LuaValue;
  next: HashEntry | null = null;

  constructor(key: LuaValue, value: LuaValue) {
    this.key = key;
    this.value = value;
  }
}

/** Many scripts count from 0, so its disguise is made only once. */
const ZERO = disguise(0);

function inMap(key: LuaValue): LuaValue {
  if (key === 0) return ZERO;
  return isGuessable(key) ? disguise(key) : key;
}

// Below this many dead entries a sweep costs more than the space is worth.
const DEAD_ENTRIES_MIN = 16;

/**
 * A Lua table: an array part for 1..n and a hash part in insertion order, so that traversal depends
 * only on the script's own operations. Accessors are raw: `operations.ts` handles metamethods, the
 * readonly check and NaN keys.
 */
export class LuaTable {
  /** Element i+1 at index i; may hold nils. */
  array: LuaValue[] = [];
  metatable: LuaTable | null = null;
  /** Scripts may not modify it; the host still can. */
  readonly = false;
  /** Empty slots that the last `next` passed over; its caller charges them. */
  skipped = 0;
  /** Whether the hash part ever had a guessable key. If so, `disguises` can be true. */
  hasDisguised = false;
  /** Whether the hash part ever had a number other than 0, or a guessable string. */
  private hasNumbers = false;
  private hasDigits = false;
  private hash: Map<LuaValue, HashEntry> | null = null;
  private first: HashEntry | null = null;
  private last: HashEntry | null = null;
  private dead = 0;
  /** The entry that `next` last returned. It avoids an uncharged look-up of a long key. */
  private visited: HashEntry | null = null;

  /** A table whose array part is `values`; it takes over the array. */
  static fromArray(values: LuaValue[]): LuaTable {
    const table = new LuaTable();
    table.array = values;
    return table;
  }

  /** A table with the given string keys, in the object's own order. */
  static fromObject(fields: Readonly<Record<string, LuaValue>>): LuaTable {
    const table = new LuaTable();
    for (const [key, value] of Object.entries(fields)) table.set(key, value);
    return table;
  }

  get(key: LuaValue): LuaValue {
    return typeof key === 'number' ? this.getNumber(key) : this.find(key)?.value;
  }

  /** For a key that is not guessable, such as a name. */
  getString(key: string): LuaValue {
    return this.hash === null ? undefined : this.hash.get(key)?.value;
  }

  getNumber(key: number): LuaValue {
    const array = this.array;
    if (key > 0 && key <= array.length && Number.isInteger(key)) return array[key - 1];
    return this.find(key)?.value;
  }

  /** Stores raw; returns true when the table grew by a slot. The key is neither nil nor NaN. */
  set(key: LuaValue, value: LuaValue): boolean {
    if (typeof key === 'number') {
      const array = this.array;
      if (key > 0 && key <= array.length && Number.isInteger(key)) {
        array[key - 1] = value;
        return false;
      }
      if (key === array.length + 1 && value !== undefined) return this.append(value);
    }
    return this.setHash(key === 0 ? 0 : key, value);
  }

  /** A border: n with t[n] not nil and t[n+1] nil, found as Lua does by halving the array part. */
  length(): number {
    const array = this.array;
    let high = array.length;
    if (high === 0 || array[high - 1] !== undefined) return high;
    let low = 0;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (array[middle - 1] === undefined) high = middle;
      else low = middle;
    }
    return low;
  }

  /**
   * The entry after `key` in traversal order (nil starts): `[key, value]`, `null` at the end,
   * `undefined` when `key` is not in the table.
   */
  next(key: LuaValue): [LuaValue, LuaValue] | null | undefined {
    const array = this.array;
    this.skipped = 0;
    let entry: HashEntry | null;
    if (key === undefined || this.isArrayKey(key)) {
      for (let i = key === undefined ? 0 : (key as number); i < array.length; i++) {
        if (array[i] !== undefined) return [i + 1, array[i]];
        this.skipped++;
      }
      entry = this.first;
    } else {
      const current = this.visited?.key === key ? this.visited : this.find(key);
      if (current === undefined) return undefined;
      entry = current.next;
    }
    while (entry !== null && entry.value === undefined) {
      entry = entry.next;
      this.skipped++;
    }
    this.visited = entry;
    return entry === null ? null : [entry.key, entry.value];
  }

  /** How many entries a traversal may have to look at. */
  get slotCount(): number {
    return this.array.length + (this.hash?.size ?? 0);
  }

  /** Whether looking up the key takes a `disguise`. Callers charge for that. */
  disguises(key: LuaValue): boolean {
    if (typeof key !== 'number') return this.hasDigits && isGuessable(key);
    return this.hasNumbers && key !== 0 && !this.isArrayKey(key);
  }

  /** Whether `next(key)` continues from the entry that it last returned, without a look-up. */
  resumesAt(key: LuaValue): boolean {
    return this.visited?.key === key;
  }

  private find(key: LuaValue): HashEntry | undefined {
    if (key === 0) return this.hash?.get(ZERO);
    if (!isGuessable(key)) return this.hash?.get(key);
    const mayHave = typeof key === 'number' ? this.hasNumbers : this.hasDigits;
    return mayHave ? this.hash?.get(disguise(key)) : undefined;
  }

  private isArrayKey(key: LuaValue): boolean {
    return typeof key === 'number' && key > 0 && key <= this.array.length && Number.isInteger(key);
  }

  private append(value: LuaValue): boolean {
    const array = this.array;
    array.push(value);
    if (!this.hasNumbers) return true;
    // The hash part may still hold the new index, and live entries for the indexes after it.
    const old = this.find(array.length);
    if (old !== undefined && old.value !== undefined) this.kill(old);
    this.absorb();
    return true;
  }

  /** Moves the hash entries that continue the array part into it, so that length sees them. */
  absorb(): void {
    for (;;) {
      const entry = this.find(this.array.length + 1);
      if (entry === undefined || entry.value === undefined) return;
      this.array.push(entry.value);
      this.kill(entry);
    }
  }

  private kill(entry: HashEntry): void {
    entry.value = undefined;
    this.dead++;
  }

  private setHash(key: LuaValue, value: LuaValue): boolean {
    let hash = this.hash;
    const entry = this.find(key);
    if (entry !== undefined) {
      if (value === undefined) {
        if (entry.value !== undefined) this.kill(entry);
      } else {
        if (entry.value === undefined) this.dead--;
        entry.value = value;
      }
      return false;
    }
    if (value === undefined) return false;
    if (hash === null) {
      hash = new Map();
      this.hash = hash;
    } else if (this.dead > DEAD_ENTRIES_MIN && this.dead > hash.size >> 1) this.sweep();
    const added = new HashEntry(key, value);
    if (this.last === null) this.first = added;
    else this.last.next = added;
    this.last = added;
    if (isGuessable(key)) {
      this.hasDisguised = true;
      if (typeof key !== 'number') this.hasDigits = true;
      else if (key !== 0) this.hasNumbers = true;
    }
    hash.set(inMap(key), added);
    return true;
  }

  // Only adding a key may trigger a sweep: assigning nil during a traversal must keep the links.
  private sweep(): void {
    let entry = this.first;
    this.first = null;
    this.last = null;
    this.visited = null;
    this.dead = 0;
    while (entry !== null) {
      const next: HashEntry | null = entry.next;
      if (entry.value === undefined) this.hash?.delete(inMap(entry.key));
      else {
        if (this.last === null) this.first = entry;
        else (this.last as HashEntry).next = entry;
        this.last = entry;
      }
      entry.next = null;
      entry = next;
    }
  }
}
