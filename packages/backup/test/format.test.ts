import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { BinaryFormatError, UnknownFormatError } from '@lockstep/model';
import { describe, expect, test } from 'vitest';
import {
  type Cipher,
  decodeLogPages,
  decodePiece,
  encodeLogPage,
  encodePiece,
  parsePieceName,
  pieceName,
  readSummary,
  type StoredEntry,
  type Summary,
  timelineName,
} from '../src/format/index.ts';

const summary: Summary = {
  kind: 'log',
  timeline: timelineName('00000000000000ab', 1772356440000),
  first: 7,
  last: 9,
  term: 2,
  wall: 1000,
  revision: 40,
  time: 500,
  digest: '0123456789abcdef',
  wallMin: 900,
  wallMax: 1200.5,
  deletions: [{ index: 8, wall: 950, revision: 38, keyspace: 'etcd', keys: 5, keysBefore: 5 }],
  recipients: [],
};
const name = pieceName(summary);
const entries = [7, 8, 9].map((index) => ({ index, term: 2, data: randomBytes(index * 3) }));

async function* parts(bytes: Uint8Array, size = 1000): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

const content = Buffer.concat([encodeLogPage(entries.slice(0, 2)), encodeLogPage([entries[2]!])]);
const piece = Buffer.concat(await all(encodePiece(summary, parts(content))));

async function read(bytes: Uint8Array, size?: number, cipher?: Cipher): Promise<StoredEntry[]> {
  const decoded = decodePiece(name, parts(bytes, size), () => cipher);
  return (await all(decodeLogPages(summary, decoded))).flat();
}

const header = (...lines: string[]): Buffer =>
  Buffer.from(lines.map((one) => `${one} ${crc32(one).toString(16).padStart(8, '0')}\n`).join(''));

describe('a piece', () => {
  test('has a name that says what it holds', () => {
    expect(name).toBe('00000000000000ab-1772356440000/log/0000000000000009-f7-r40-t1201-d');
    expect(parsePieceName(name)).toMatchObject({ first: 7, last: 9, revision: 40, wallMax: 1201 });
    expect(parsePieceName(`${name}.tmp`)).toBeUndefined();
  });

  test.each([1, 5, 33, 1000])('is read back in parts of %i bytes', async (size) => {
    expect(await read(piece, size)).toEqual(entries);
    expect(await readSummary(name, parts(piece, size))).toEqual(summary);
    expect((await all(decodeLogPages(summary, parts(content, size)))).flat()).toEqual(entries);
  });

  test('is damaged by any changed, missing or added byte', async () => {
    for (let at = 0; at < piece.length; at++) {
      const changed = Buffer.from(piece);
      changed[at]! ^= 3;
      await expect(read(changed), `byte ${at}`).rejects.toThrow(BinaryFormatError);
      await expect(read(piece.subarray(0, at)), `cut at ${at}`).rejects.toThrow(BinaryFormatError);
    }
    await expect(read(Buffer.concat([piece, Buffer.of(0)]))).rejects.toThrow(BinaryFormatError);
  });

  test('blames the cipher only when it is intact', async () => {
    const refusing: Cipher = async function* (bytes) {
      for await (const part of bytes) if (part.length > 0) throw new Error('wrong key');
      yield* [];
    };
    await expect(read(piece, 20, refusing)).rejects.toThrow('wrong key');
    await expect(read(piece.subarray(0, -1), 20, refusing)).rejects.toThrow(BinaryFormatError);
  });

  test('is refused under another name, or with other entries than it names', async () => {
    const renamed = name.replace('-f7', '-f6');
    await expect(readSummary(renamed, parts(piece))).rejects.toThrow('another name');
    for (const last of [8, 10]) {
      const pages = decodeLogPages({ first: 7, last }, parts(content));
      await expect(all(pages)).rejects.toThrow(BinaryFormatError);
    }
  });

  test.each([
    header('lockstep backup 2'),
    header('lockstep backup 1', JSON.stringify({ ...summary, delta: true })),
    header('lockstep backup 1', JSON.stringify({ ...summary, kind: 'index' })),
  ])('of a newer version is refused, and not called damaged (%#)', async (bytes) => {
    await expect(readSummary(name, parts(bytes))).rejects.toThrow(UnknownFormatError);
  });
});
