import type { ByteString } from '@lockstep/model';
import { bisect } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';
import { isClientLock } from './locks/recognize.ts';
import { PrefixIndex } from './prefix-index.ts';
import type { RedisRecord } from './value.ts';

const HASH_BITS = 48;
const HASHES = 2 ** HASH_BITS;
const BUCKET_KEYS_MAX = 64;
/** Bounds the directory at a million slots, even if keys are chosen to share leading hash bits. */
const DEPTH_MAX = 20;

/**
 * The 48-bit hash that orders SCAN: two multiply-xor lanes, each finished by an avalanche. It must
 * not change, because a cursor has to stay valid on every member.
 */
export function scanHash(key: ByteString): number {
  let a = 0x811c9dc5 ^ key.length;
  let b = 0x9747b28c;
  for (let i = 0; i < key.length; i++) {
    const byte = key.charCodeAt(i);
    a = Math.imul(a ^ byte, 0x01000193);
    b = Math.imul(b ^ byte, 0x5bd1e995);
    b ^= b >>> 15;
  }
  return avalanche(a ^ b) * 65_536 + (avalanche(b + Math.imul(a, 0x85ebca6b)) & 0xffff);
}

function avalanche(value: number): number {
  let h = value ^ (value >>> 16);
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

interface Bucket {
  /** Number of leading hash bits that the keys share. */
  depth: number;
  readonly keys: ByteString[];
  /** Cached, so that paging does not have to hash long keys again. */
  readonly hashes: number[];
  /**
   * So many leading keys are sorted by hash, then by key. Newer keys are sorted when the bucket is
   * read, because most keyspaces are seldom scanned.
   */
  sorted: number;
}

const emptyBucket = (depth: number): Bucket => ({ depth, keys: [], hashes: [], sorted: 0 });

/** One page of SCAN: `next` is 0 at the end. */
export interface ScanPage {
  readonly keys: ByteString[];
  readonly next: number;
}

/**
 * A keyspace's keys in hash order, as an extendible hash directory. What a reader sees depends only
 * on the set of keys, never on the order of insertion.
 */
export class ScanIndex implements KeyspaceIndex {
  #depth = 0;
  #size = 0;
  #expiring = 0;
  #clientLocks = 0;
  #directory: Bucket[] = [emptyBucket(0)];
  #prefixes: PrefixIndex | undefined = undefined;

  changed(key: ByteString, before: LiveRecord | undefined, after: LiveRecord | undefined): void {
    if (before === undefined && after !== undefined) this.#add(key);
    else if (before !== undefined && after === undefined) this.#remove(key);
    if (before !== undefined && before.deadline !== 0) this.#expiring--;
    if (after !== undefined && after.deadline !== 0) this.#expiring++;
    if (isClientLock(before as RedisRecord | undefined)) this.#clientLocks--;
    if (isClientLock(after as RedisRecord | undefined)) this.#clientLocks++;
  }

  /** How many keys are SET NX or Redisson locks. */
  get clientLocks(): number {
    return this.#clientLocks;
  }

  /** How many keys have a deadline. */
  get expiring(): number {
    return this.#expiring;
  }

  get size(): number {
    return this.#size;
  }

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /**
   * Returns `count` keys in hash order, starting at hash `from`. Keys with equal hashes share a
   * page, so it may be longer.
   */
  page(from: number, count: number): ScanPage {
    const keys: ByteString[] = [];
    let last = -1;
    let at = this.#slot(from);
    while (at < this.#directory.length) {
      const bucket = this.#directory[at]!;
      sort(bucket);
      for (let i = firstFrom(bucket, from); i < bucket.keys.length; i++) {
        const hash = bucket.hashes[i]!;
        if (keys.length >= count && hash !== last) return { keys, next: hash };
        keys.push(bucket.keys[i]!);
        last = hash;
      }
      at = this.#after(at, bucket);
    }
    return { keys, next: 0 };
  }

  /** The keys that begin with `prefix`, in no promised order. Undefined above `countMax`. */
  withPrefix(prefix: ByteString, countMax: number): ByteString[] | undefined {
    this.#prefixes ??= new PrefixIndex(this);
    return this.#prefixes.find(prefix, countMax);
  }

  /** Picks a key by a 48-bit seed. Undefined if there are no keys. */
  choose(seed: number): ByteString | undefined {
    return this.round(seed, 1)[0];
  }

  /** Up to `count` distinct keys in hash order, starting at `from` and wrapping around. */
  round(from: number, count: number): ByteString[] {
    const { keys } = this.page(from, count);
    // No spread: there may be more keys than a call can have arguments.
    for (const key of this.page(0, count - keys.length).keys) {
      if (keys.length >= Math.min(count, this.#size)) break;
      keys.push(key);
    }
    return keys.slice(0, count);
  }

  #slot(hash: number): number {
    return Math.floor((hash / HASHES) * this.#directory.length);
  }

  /** The first slot after those that share the bucket at `slot`. */
  #after(slot: number, bucket: Bucket): number {
    const span = 2 ** (this.#depth - bucket.depth);
    return (Math.floor(slot / span) + 1) * span;
  }

  #add(key: ByteString): void {
    this.#size++;
    const hash = scanHash(key);
    this.#prefixes?.added(key, hash);
    for (;;) {
      const bucket = this.#directory[this.#slot(hash)]!;
      const isFull = bucket.keys.length >= BUCKET_KEYS_MAX;
      if (!isFull || bucket.depth >= DEPTH_MAX) {
        // It cannot be split, so a removal must not have to compare all its keys.
        if (isFull) sort(bucket);
        bucket.keys.push(key);
        bucket.hashes.push(hash);
        return;
      }
      this.#split(hash, bucket);
    }
  }

  #split(hash: number, bucket: Bucket): void {
    if (bucket.depth === this.#depth) this.#double();
    const depth = bucket.depth + 1;
    const span = 2 ** (this.#depth - depth);
    const first = Math.floor(this.#slot(hash) / (2 * span)) * 2 * span;
    const high = takeFrom(bucket, (first + span) * 2 ** (HASH_BITS - this.#depth));
    bucket.depth = depth;
    high.depth = depth;
    this.#directory.fill(high, first + span, first + 2 * span);
  }

  #double(): void {
    const directory: Bucket[] = [];
    for (const bucket of this.#directory) directory.push(bucket, bucket);
    this.#directory = directory;
    this.#depth++;
  }

  #remove(key: ByteString): void {
    this.#size--;
    const hash = scanHash(key);
    this.#prefixes?.removed(key, hash);
    const bucket = this.#directory[this.#slot(hash)]!;
    const { keys, hashes, sorted } = bucket;
    const last = keys.length - 1;
    for (let at = sorted; at <= last; at++) {
      if (hashes[at] !== hash || keys[at] !== key) continue;
      keys[at] = keys[last]!;
      hashes[at] = hashes[last]!;
      keys.pop();
      hashes.pop();
      return;
    }
    const at = positionOf(bucket, hash, key);
    keys.splice(at, 1);
    hashes.splice(at, 1);
    bucket.sorted--;
  }
}

function sort(bucket: Bucket): void {
  const { keys, hashes } = bucket;
  for (; bucket.sorted < keys.length; bucket.sorted++) {
    const key = keys.pop()!;
    const hash = hashes.pop()!;
    const at = positionOf(bucket, hash, key);
    keys.splice(at, 0, key);
    hashes.splice(at, 0, hash);
  }
}

/** All keys in hash order, page by page. */
export function* everyKey(index: ScanIndex | undefined): Generator<ByteString> {
  for (let from = 0; index !== undefined;) {
    const { keys, next } = index.page(from, BUCKET_KEYS_MAX);
    yield* keys;
    if (next === 0) return;
    from = next;
  }
}

/** Moves the keys whose hash is at least `boundary` to a new bucket. Both keep their order. */
function takeFrom(bucket: Bucket, boundary: number): Bucket {
  const { keys, hashes, sorted } = bucket;
  const high = emptyBucket(0);
  let kept = 0;
  for (let at = 0; at < keys.length; at++) {
    const hash = hashes[at]!;
    if (hash < boundary) {
      keys[kept] = keys[at]!;
      hashes[kept++] = hash;
      continue;
    }
    high.keys.push(keys[at]!);
    high.hashes.push(hash);
    if (at < sorted) high.sorted++;
  }
  keys.length = kept;
  hashes.length = kept;
  bucket.sorted -= high.sorted;
  return high;
}

/** Index of the first sorted key whose hash is at least `hash`. */
function firstFrom({ hashes, sorted }: Bucket, hash: number): number {
  return bisect(0, sorted, (at) => hashes[at]! < hash);
}

/** Index among the sorted keys at which the key is, or would be inserted. */
function positionOf(bucket: Bucket, hash: number, key: ByteString): number {
  const { keys, hashes } = bucket;
  let at = firstFrom(bucket, hash);
  while (at < bucket.sorted && hashes[at] === hash && keys[at]! < key) at++;
  return at;
}
