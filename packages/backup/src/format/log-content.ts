import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type Index,
  type Term,
} from '@lockstep/model';
import type { Summary } from './summary.ts';

/** A committed entry. `data` is what `decodeEntry` reads. */
export interface StoredEntry {
  readonly index: Index;
  readonly term: Term;
  readonly data: Uint8Array;
}

const LENGTH_BYTES = 4;
/** Far above any page that a member writes. A damaged length must not fill the memory. */
const PAGE_BYTES_MAX = 256 * 1024 * 1024;

/** The content of a log piece is a sequence of these pages. */
export function encodeLogPage(entries: readonly StoredEntry[]): Uint8Array {
  const writer = new BinaryWriter(entries.reduce((sum, { data }) => sum + data.length + 12, 4));
  writer.u32(0);
  for (const { term, data } of entries) writer.varint(term).bytes(data);
  const page = writer.take();
  new DataView(page.buffer, page.byteOffset).setUint32(0, page.length - LENGTH_BYTES, true);
  return page;
}

/** Yields a log piece's entries in pages. Throws BinaryFormatError if its range is another. */
export async function* decodeLogPages(
  { first, last }: Pick<Summary, 'first' | 'last'>,
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<StoredEntry[], void> {
  let index = first;
  let parts: Uint8Array[] = [];
  let size = 0;
  let length: number | undefined;
  for await (const part of content) {
    parts.push(part);
    size += part.length;
    while (size >= (length ?? LENGTH_BYTES)) {
      const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
      const reader = new BinaryReader(bytes, 0, length ?? LENGTH_BYTES);
      parts = [bytes.subarray(reader.remaining)];
      size -= reader.remaining;
      if (length === undefined) {
        length = reader.u32();
        if (length > PAGE_BYTES_MAX)
          throw new BinaryFormatError(`it has a page of ${length} bytes`);
        continue;
      }
      length = undefined;
      const page: StoredEntry[] = [];
      while (reader.remaining > 0) {
        page.push({ index: index++, term: reader.varint(), data: reader.bytes() });
      }
      if (index > last + 1) throw new BinaryFormatError(`it has entries after ${last}`);
      yield page;
    }
  }
  if (index <= last || size > 0 || length !== undefined) {
    throw new BinaryFormatError(`its entries end at ${index - 1} instead of ${last}`);
  }
}
