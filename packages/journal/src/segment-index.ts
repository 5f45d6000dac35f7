// What stays in memory of a segment, so that a search reads only the files that may match.
import { Cursor, isChange, isContent, isLoss, Kind } from './record.ts';

/** What a value in the Bloom filter stands for. Renewals are apart, as most searches skip them. */
export const Topic = { Lock: 1, Renewal: 2, Token: 3, Kind: 4, Change: 5 } as const;
export type Topic = (typeof Topic)[keyof typeof Topic];

const FILTER_BYTES_MAX = 32 * 1024;
const PROBES = 4;
/** A filter is halved while at most this share of its bits would be set. */
const FILL_MAX = 0.25;

export interface Bounds {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly firstPosition: number;
  readonly lastPosition: number;
  readonly lowestToken: number;
  readonly hasLosses: boolean;
  /** Absent if it has no changes of tracked keys. The other bounds leave those out. */
  readonly changes?: Readonly<ChangeBounds>;
}

interface ChangeBounds {
  bytes: number;
  firstPosition: number;
  lastPosition: number;
  lastAt: number;
}

function bitOf(topic: Topic, value: number, probe: number, filter: Uint8Array): number {
  let mixed = Math.imul(value ^ Math.imul(topic * PROBES + probe, 0x9e3779b1), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) & (filter.length * 8 - 1);
}

export class SegmentIndex {
  readonly bounds: Bounds;
  readonly filter: Uint8Array;

  constructor(bounds: Bounds, filter: Uint8Array) {
    this.bounds = bounds;
    this.filter = filter;
  }

  mayHave(topic: Topic, value: number): boolean {
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(topic, value, probe, this.filter);
      if ((this.filter[bit >> 3]! & (1 << (bit & 7))) === 0) return false;
    }
    return true;
  }

  /** A token is a revision, so the filter needs only those from before the segment. */
  mayHaveToken(token: number): boolean {
    const { lowestToken, firstPosition, lastPosition } = this.bounds;
    if (token < lowestToken || token > lastPosition) return false;
    return token >= firstPosition || this.mayHave(Topic.Token, token);
  }
}

const NONE = Number.MAX_SAFE_INTEGER;

class IndexBuilder {
  readonly filter = new Uint8Array(FILTER_BYTES_MAX);
  bits = 0;
  changes: ChangeBounds | undefined;
  readonly bounds = {
    firstAt: NONE,
    lastAt: 0,
    firstPosition: NONE,
    lastPosition: 0,
    lowestToken: NONE,
    hasLosses: false,
  };

  add({ kind, at, position, token, hash }: Cursor): void {
    const { bounds } = this;
    if (!isContent(kind)) return;
    if (at < bounds.firstAt) bounds.firstAt = at;
    if (at > bounds.lastAt) bounds.lastAt = at;
    if (kind <= Kind.Cleared) this.#set(Topic.Kind, kind);
    if (kind === Kind.Event) return;
    if (position < bounds.firstPosition) bounds.firstPosition = position;
    bounds.lastPosition = Math.max(bounds.lastPosition, position, token);
    this.#set(kind === Kind.Extended ? Topic.Renewal : Topic.Lock, hash);
    if (kind < Kind.Shortened) return;
    if (token < bounds.lowestToken) bounds.lowestToken = token;
    if (token < bounds.firstPosition) this.#set(Topic.Token, token);
    if (isLoss(kind)) bounds.hasLosses = true;
  }

  addChange({ size, at, position, hash }: Cursor): void {
    this.changes ??= { bytes: 0, firstPosition: position, lastPosition: 0, lastAt: 0 };
    const { changes } = this;
    changes.bytes += size;
    changes.lastPosition = Math.max(changes.lastPosition, position);
    changes.lastAt = Math.max(changes.lastAt, at);
    this.#set(Topic.Change, hash);
  }

  #set(topic: Topic, value: number): void {
    const { filter } = this;
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(topic, value, probe, filter);
      if ((filter[bit >> 3]! & (1 << (bit & 7))) !== 0) continue;
      filter[bit >> 3]! |= 1 << (bit & 7);
      this.bits++;
    }
  }
}

export function indexOf(records: Buffer): SegmentIndex {
  const builder = new IndexBuilder();
  const cursor = new Cursor(records);
  for (const end = records.length; cursor.offset < end; cursor.offset += cursor.size) {
    if (isChange(cursor.kind)) builder.addChange(cursor);
    else builder.add(cursor);
  }
  const { bounds, filter, bits, changes } = builder;
  return new SegmentIndex({ ...bounds, ...(changes && { changes }) }, folded(filter, bits));
}

/** Halves a filter, in which so many bits are set, while it stays sparse. */
function folded(filter: Uint8Array, bits: number): Uint8Array {
  const words = new Int32Array(filter.buffer);
  let { length } = words;
  while (length > 16 && bits <= length * 16 * FILL_MAX) {
    length /= 2;
    foldOnto(words, length);
  }
  return filter.slice(0, 4 * length);
}

/** As an inner loop, V8 would compile this and discard the code in each round. */
function foldOnto(words: Int32Array, length: number): void {
  for (let i = 0; i < length; i++) words[i]! |= words[length + i]!;
}
