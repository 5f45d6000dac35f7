import {
  BUCKET_ELEMENT,
  ELEMENT_BYTES,
  fnv64,
  HEADER_BYTES,
  MAGIC,
  META_CHECKSUM_AT,
  PageFlag,
  VERSION,
} from './bolt-page.ts';

/** Reads `length` bytes of a file at `offset`; fewer at its end. */
export type ReadAt = (offset: number, length: number) => Buffer;

/** The file is damaged, or is not a bbolt database. */
export class BoltFormatError extends Error {
  override name = 'BoltFormatError';
}

export type BoltRow = readonly [key: Buffer, value: Buffer];

const META_BYTES = META_CHECKSUM_AT + 8;
/** The page size varies by machine, so the second meta page is tried at each of these offsets. */
const PAGE_SIZES = Array.from({ length: 8 }, (_, i) => 1024 << i);
const HEIGHT_MAX = 32;

interface Meta {
  readonly pageBytes: number;
  readonly root: number;
  /** The number of pages in the file. */
  readonly pages: number;
  readonly transaction: bigint;
}

/** Reads the buckets of a bbolt file row by row. Throws BoltFormatError on malformed data. */
export class BoltReader {
  readonly #read: ReadAt;
  readonly #meta: Meta;

  constructor(read: ReadAt) {
    this.#read = read;
    const metas = [0, ...PAGE_SIZES].map((at) => readMeta(read(at + HEADER_BYTES, META_BYTES)));
    const valid = metas.filter((meta) => meta !== undefined);
    const [newest] = valid.sort((x, y) => Number(y.transaction - x.transaction));
    if (newest === undefined) throw new BoltFormatError('it is not a Lockstep or etcd snapshot');
    this.#meta = newest;
  }

  /** Where the database's pages end. bbolt ignores what follows. */
  get endOffset(): number {
    return this.#meta.pages * this.#meta.pageBytes;
  }

  /** The rows of a top-level bucket in key order. A missing bucket has none. */
  *rows(bucket: string): Generator<BoltRow> {
    let last: Buffer | undefined;
    for (const leaf of this.#leavesOf(bucket)) {
      for (const { key, value } of elements(leaf)) {
        if (last !== undefined && last.compare(key) >= 0) {
          throw new BoltFormatError('its keys are not in order');
        }
        last = key;
        yield [key, value];
      }
    }
  }

  #leavesOf(bucket: string): Iterable<Buffer> {
    for (const leaf of this.#leaves(this.#meta.root)) {
      for (const { key, value, isBucket } of elements(leaf)) {
        if (!isBucket || key.toString('latin1') !== bucket) continue;
        const root = toNumber(value, 0);
        // A small bucket is stored inline, after its header.
        return root === 0 ? [value.subarray(16)] : this.#leaves(root);
      }
    }
    return [];
  }

  /** A damaged tree may have cycles, so no more pages are read than the file has. */
  #leaves(root: number): Generator<Buffer> {
    return this.#below(root, 0, { pages: this.#meta.pages });
  }

  *#below(number: number, height: number, left: { pages: number }): Generator<Buffer> {
    const page = this.#page(number);
    left.pages -= page.length / this.#meta.pageBytes;
    if (height > HEIGHT_MAX || left.pages < 0) {
      throw new BoltFormatError('its pages form a cycle');
    }
    if (page.readUInt16LE(8) !== PageFlag.Branch) {
      yield page;
      return;
    }
    for (let i = 0; i < page.readUInt16LE(10); i++) {
      const at = HEADER_BYTES + i * ELEMENT_BYTES;
      yield* this.#below(toNumber(slice(page, at, ELEMENT_BYTES), 8), height + 1, left);
    }
  }

  #page(number: number): Buffer {
    const { pageBytes, pages } = this.#meta;
    const page = this.#read(number * pageBytes, pageBytes);
    if (page.length < pageBytes || toNumber(page, 0) !== number) {
      throw new BoltFormatError(`page ${number} is damaged`);
    }
    const further = page.readUInt32LE(12);
    if (further === 0) return page;
    if (number + further >= pages) throw new BoltFormatError(`page ${number} is damaged`);
    const whole = this.#read(number * pageBytes, (further + 1) * pageBytes);
    if (whole.length === (further + 1) * pageBytes) return whole;
    throw new BoltFormatError(`page ${number} is truncated`);
  }
}

interface LeafElement {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly isBucket: boolean;
}

function elements(page: Buffer): LeafElement[] {
  if (page.length < HEADER_BYTES || page.readUInt16LE(8) !== PageFlag.Leaf) {
    throw new BoltFormatError('a page has an unexpected type');
  }
  const found: LeafElement[] = [];
  const end = HEADER_BYTES + page.readUInt16LE(10) * ELEMENT_BYTES;
  const heads = slice(page, 0, end);
  for (let at = HEADER_BYTES; at < end; at += ELEMENT_BYTES) {
    const position = at + heads.readUInt32LE(at + 4);
    const keyBytes = heads.readUInt32LE(at + 8);
    found.push({
      key: slice(page, position, keyBytes),
      value: slice(page, position + keyBytes, heads.readUInt32LE(at + 12)),
      isBucket: (heads.readUInt32LE(at) & BUCKET_ELEMENT) !== 0,
    });
  }
  return found;
}

function slice(page: Buffer, at: number, length: number): Buffer {
  if (at + length <= page.length) return page.subarray(at, at + length);
  throw new BoltFormatError('an element extends beyond its page');
}

function toNumber(bytes: Buffer, at: number): number {
  const value = Number(slice(bytes, at, 8).readBigUInt64LE());
  if (Number.isSafeInteger(value)) return value;
  throw new BoltFormatError('a page number is out of range');
}

function readMeta(bytes: Buffer): Meta | undefined {
  if (bytes.length < META_BYTES || bytes.readUInt32LE(0) !== MAGIC) return undefined;
  const sum = fnv64(bytes.subarray(0, META_CHECKSUM_AT));
  if (bytes.readUInt32LE(4) !== VERSION || bytes.readBigUInt64LE(META_CHECKSUM_AT) !== sum) {
    return undefined;
  }
  const pageBytes = bytes.readUInt32LE(8);
  if (!PAGE_SIZES.includes(pageBytes)) return undefined;
  const [root, pages] = [toNumber(bytes, 16), toNumber(bytes, 40)];
  return { pageBytes, root, pages, transaction: bytes.readBigUInt64LE(48) };
}
