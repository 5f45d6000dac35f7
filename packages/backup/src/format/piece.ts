import { createHash } from 'node:crypto';
import { pipeline, Readable, type Transform } from 'node:stream';
import { constants, createGunzip, createGzip } from 'node:zlib';
import { BinaryFormatError } from '@lockstep/model';
import { pieceName } from './names.ts';
import { decodeHeader, encodeHeader, HEADER_BYTES_MAX, type Summary } from './summary.ts';

type Bytes = AsyncIterable<Uint8Array>;
/** Encrypts or decrypts a stream. */
export type Cipher = (bytes: Bytes) => Bytes;

const HASH_BYTES = 32;
const CHUNK_BYTES = 64 * 1024;
const PLAIN: Cipher = (bytes) => bytes;

function through(bytes: Bytes, transform: Transform): Bytes {
  // The reader of `transform` gets any error.
  return pipeline(Readable.from(bytes, { highWaterMark: 1 }), transform, () => {});
}

const gzip: Cipher = (bytes) =>
  through(bytes, createGzip({ level: constants.Z_BEST_SPEED, chunkSize: CHUNK_BYTES }));

/**
 * A piece is its header, its compressed and encrypted content, and a SHA-256 of both. The content
 * is a snapshot file or log pages. It is read only as fast as the caller consumes.
 */
export async function* encodePiece(
  summary: Summary,
  content: Bytes,
  encrypt: Cipher = PLAIN,
  compress: Cipher = gzip,
): AsyncGenerator<Uint8Array, void> {
  const header = encodeHeader(summary);
  const hash = createHash('sha256').update(header);
  yield header;
  for await (const part of encrypt(compress(content))) {
    hash.update(part);
    yield part;
  }
  yield hash.digest();
}

/** Reads only the header. Throws as `decodeHeader` does, and if the piece has another's name. */
export async function readSummary(name: string, piece: Bytes): Promise<Summary> {
  let head = Buffer.alloc(0);
  for await (const part of piece) {
    head = Buffer.concat([head, part]);
    const summary = headerOf(name, head)?.summary;
    if (summary !== undefined) return summary;
  }
  throw new BinaryFormatError('it is truncated');
}

function headerOf(name: string, head: Buffer): ReturnType<typeof decodeHeader> {
  const header = decodeHeader(head);
  if (header === undefined && head.length > HEADER_BYTES_MAX) {
    throw new BinaryFormatError('its header has no end');
  }
  if (header !== undefined && pieceName(header.summary) !== name) {
    throw new BinaryFormatError('its header belongs to another name');
  }
  return header;
}

/**
 * Yields the content. `open` gets the summary, and returns the cipher if there are recipients.
 * Damage throws BinaryFormatError, **possibly only after the last part**. Any other error comes
 * from `piece`, `open` or the cipher, and then the piece was not found damaged.
 */
export async function* decodePiece(
  name: string,
  piece: Bytes,
  open: (summary: Summary) => Cipher | undefined,
): AsyncGenerator<Uint8Array, void> {
  const parts = checked(piece);
  let failure: unknown;
  const next = (): Promise<IteratorResult<Uint8Array, void>> =>
    parts.next().catch((error: unknown) => {
      failure = error;
      throw error;
    });
  // Has no `return`, so a cipher that fails leaves the rest to be checked.
  const rest: Bytes = { [Symbol.asyncIterator]: () => ({ next }) };
  const checkRest = async (): Promise<void> => {
    while (!(await next()).done);
    if (failure !== undefined) throw failure;
  };
  try {
    let head = Buffer.alloc(0);
    let header: ReturnType<typeof decodeHeader>;
    while (header === undefined) {
      const part = await next();
      if (part.done) throw new BinaryFormatError('it is truncated');
      head = Buffer.concat([head, part.value]);
      header = headerOf(name, head);
    }
    const decrypt = open(header.summary) ?? PLAIN;
    const body = joined(head.subarray(header.length), rest);
    try {
      yield* through(decrypt(body), createGunzip({ chunkSize: CHUNK_BYTES }));
    } catch (error) {
      await checkRest();
      throw error;
    }
    await checkRest();
  } finally {
    await parts.return();
  }
}

/** Throws BinaryFormatError if the piece is damaged. Needs no key. */
export async function checkPiece(piece: Bytes): Promise<void> {
  for await (const _ of checked(piece));
}

/** Both `checkPiece` and `readSummary`, in one read. */
export async function checkedSummary(name: string, piece: Bytes): Promise<Summary> {
  let head = Buffer.alloc(0);
  let summary: Summary | undefined;
  for await (const part of checked(piece)) {
    if (summary !== undefined) continue;
    head = Buffer.concat([head, part]);
    summary = headerOf(name, head)?.summary;
  }
  if (summary === undefined) throw new BinaryFormatError('it is truncated');
  return summary;
}

async function* joined(first: Uint8Array, rest: Bytes): AsyncGenerator<Uint8Array, void> {
  if (first.length > 0) yield first;
  yield* rest;
}

/** Yields all but the trailing hash, and then verifies that. */
async function* checked(piece: Bytes): AsyncGenerator<Uint8Array, void> {
  const hash = createHash('sha256');
  let held = Buffer.alloc(0);
  for await (const part of piece) {
    const bytes = Buffer.concat([held, part]);
    const free = bytes.subarray(0, -HASH_BYTES);
    held = bytes.subarray(free.length);
    hash.update(free);
    if (free.length > 0) yield free;
  }
  if (!held.equals(hash.digest())) {
    throw new BinaryFormatError('it is truncated or fails its checksum');
  }
}
