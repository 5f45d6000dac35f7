// What stays in memory of a segment, so that a search reads only the files that may match.
import { Cursor, isContent, isLoss, Kind } from './record.ts';

/** What a value in the Bloom filter stands for. Renewals are apart, as most searches skip them. */
export const Topic = { Lock: 1, Renewal: 2, Token: 3, Kind: 4 } as const;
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

export function indexOf(records: Buffer): SegmentIndex {
  const filter = new Uint8Array(FILTER_BYTES_MAX);
  let bits = 0;
  const add = (topic: Topic, value: number): void => {
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(topic, value, probe, filter);
      bits += 1 - ((filter[bit >> 3]! >> (bit & 7)) & 1);
      filter[bit >> 3]! |= 1 << (bit & 7);
    }
  };
  const none = Number.MAX_SAFE_INTEGER;
  const bounds = {
    firstAt: none,
    lastAt: 0,
    firstPosition: none,
    lastPosition: 0,
    lowestToken: none,
    hasLosses: false,
  };
  const cursor = new Cursor(records);
  for (; cursor.offset < records.length; cursor.offset += cursor.size) {
    const { kind, at, position, token } = cursor;
    if (!isContent(kind)) continue;
    if (at < bounds.firstAt) bounds.firstAt = at;
    if (at > bounds.lastAt) bounds.lastAt = at;
    if (kind <= Kind.Cleared) add(Topic.Kind, kind);
    if (kind === Kind.Event) continue;
    if (position < bounds.firstPosition) bounds.firstPosition = position;
    bounds.lastPosition = Math.max(bounds.lastPosition, position, token);
    add(kind === Kind.Extended ? Topic.Renewal : Topic.Lock, cursor.hash);
    if (kind < Kind.Shortened) continue;
    if (token < bounds.lowestToken) bounds.lowestToken = token;
    if (token < bounds.firstPosition) add(Topic.Token, token);
    if (isLoss(kind)) bounds.hasLosses = true;
  }
  let { length } = filter;
  while (length > 64 && bits <= length * 4 * FILL_MAX) {
    length /= 2;
    for (let i = 0; i < length; i++) filter[i]! |= filter[length + i]!;
  }
  return new SegmentIndex(bounds, filter.slice(0, length));
}
