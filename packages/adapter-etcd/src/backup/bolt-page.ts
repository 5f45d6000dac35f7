/**
 * Pages of a bbolt file, etcd's storage and snapshot format. Numbers are little-endian. A page has
 * a 16-byte header (number u64, flags u16, count u16, overflow pages u32), then one 16-byte element
 * per entry, then the keys and values.
 */
export const PAGE_BYTES = 4096;
export const HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;

export const PageFlag = { Branch: 1, Leaf: 2, Meta: 4, Freelist: 16 } as const;

/** Flags a leaf element whose value is the header of a bucket. */
export const BUCKET_ELEMENT = 1;

export const MAGIC = 0xed0cdaed;
export const VERSION = 2;
/** Offset of the checksum within a meta page's fields. It covers the fields before it. */
export const META_CHECKSUM_AT = 56;

/** Pages 0 and 1 are the meta pages, and page 2 is the empty freelist. */
export const FIRST_TREE_PAGE = 3;

export interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** In a branch: the child page. */
  readonly page: number;
  readonly isBucket: boolean;
}

export const elementBytes = ({ key, value }: Element): number =>
  ELEMENT_BYTES + key.length + value.length;

export function pagesFor(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}

/** One page, with overflow pages if an element does not fit. */
export function treePage(
  number: number,
  isLeaf: boolean,
  elements: readonly Element[],
  bytes: number,
): Buffer {
  const pages = pagesFor(bytes);
  const page = Buffer.alloc(pages * PAGE_BYTES);
  writeHeader(page, number, isLeaf ? PageFlag.Leaf : PageFlag.Branch, elements.length, pages - 1);
  let data = HEADER_BYTES + elements.length * ELEMENT_BYTES;
  elements.forEach((element, i) => {
    const at = HEADER_BYTES + i * ELEMENT_BYTES;
    const { key, value } = element;
    // The key's offset is relative to its element.
    const position = data - at;
    if (isLeaf) {
      page.writeUInt32LE(element.isBucket ? BUCKET_ELEMENT : 0, at);
      page.writeUInt32LE(position, at + 4);
      page.writeUInt32LE(key.length, at + 8);
      page.writeUInt32LE(value.length, at + 12);
    } else {
      page.writeUInt32LE(position, at);
      page.writeUInt32LE(key.length, at + 4);
      writeU64(page, element.page, at + 8);
    }
    page.set(key, data);
    page.set(value, data + key.length);
    data += key.length + value.length;
  });
  return page;
}

/** The meta and freelist pages of a file with `pages` pages and its top bucket at `root`. */
export function headPages(pages: number, root: number): Buffer {
  const head = Buffer.alloc(FIRST_TREE_PAGE * PAGE_BYTES);
  for (const number of [0, 1]) {
    const page = head.subarray(number * PAGE_BYTES);
    writeHeader(page, number, PageFlag.Meta, 0, 0);
    const meta = page.subarray(HEADER_BYTES);
    meta.writeUInt32LE(MAGIC, 0);
    meta.writeUInt32LE(VERSION, 4);
    meta.writeUInt32LE(PAGE_BYTES, 8);
    writeU64(meta, root, 16);
    writeU64(meta, FIRST_TREE_PAGE - 1, 32);
    writeU64(meta, pages, 40);
    // The transaction id. Readers use the meta page with the higher one.
    writeU64(meta, number, 48);
    meta.writeBigUInt64LE(fnv64(meta.subarray(0, META_CHECKSUM_AT)), META_CHECKSUM_AT);
  }
  const free = head.subarray((FIRST_TREE_PAGE - 1) * PAGE_BYTES);
  writeHeader(free, FIRST_TREE_PAGE - 1, PageFlag.Freelist, 0, 0);
  return head;
}

function writeHeader(
  page: Buffer,
  number: number,
  flags: number,
  count: number,
  further: number,
): void {
  writeU64(page, number, 0);
  page.writeUInt16LE(flags, 8);
  page.writeUInt16LE(count, 10);
  page.writeUInt32LE(further, 12);
}

function writeU64(buffer: Buffer, value: number, at: number): void {
  buffer.writeBigUInt64LE(BigInt(value), at);
}

/** FNV-1a of 64 bits. */
export function fnv64(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}

export type BucketRow = readonly [key: Uint8Array, value: Uint8Array];
