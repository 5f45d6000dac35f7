import type { ByteString } from '@lockstep/model';
import { ID_BYTES, LOWEST_ID, makeId, type StreamId } from '../../state/stream-id.ts';
import type { StreamMarks } from '../../state/value.ts';
import { CommandError } from '../../wire/errors.ts';
import { type Integer, parseInteger } from '../../wire/integer.ts';
import { entriesAddedMax } from '../stream-count.ts';
import { encodeListpack, readListpack } from './packed-lists.ts';
import {
  ByteCursor,
  encodeLength,
  encodeString,
  type PayloadReader,
  wellFormed,
} from './payload.ts';

type Entry = readonly [id: StreamId, fields: readonly ByteString[]];

export interface DumpedStream {
  readonly kind: 'stream';
  readonly entries: readonly Entry[];
  readonly marks: StreamMarks;
}

export const HAS_GROUPS =
  'ERR streams with consumer groups or idempotent producers are not supported';

/** Flags of an entry. */
const DELETED = 1;
const SAME_FIELDS = 2;

function halves(id: StreamId): readonly [ms: bigint, sequence: bigint] {
  const cursor = new ByteCursor(id);
  return [cursor.bigEndian(8), cursor.bigEndian(8)];
}

/** The layout of Redis 7.0, with one node per entry. */
export function encodeStream({ entries, marks }: DumpedStream): ByteString {
  const nodes = entries.map(([id, fields]) => {
    const names = fields.filter((_, i) => i % 2 === 0);
    const values = fields.filter((_, i) => i % 2 === 1);
    const head = [1, 0, names.length, ...names, 0];
    const entry = [SAME_FIELDS, 0, 0, ...values, values.length + 3];
    return encodeString(id) + encodeString(encodeListpack([...head, ...entry]));
  });
  const ids = [marks.lastId, entries[0]?.[0] ?? LOWEST_ID, marks.deletedId].flatMap(halves);
  const groups = 0;
  const numbers = [marks.length, ...ids, marks.added, groups].map(encodeLength);
  return [encodeLength(nodes.length), ...nodes, ...numbers].join('');
}

/** `release` is the major version of Redis that introduced the layout. */
export function readStream(reader: PayloadReader, release: 5 | 7 | 8, level: number): DumpedStream {
  const entries = reader.several(() => readNode(reader)).flat();
  const readId = () => makeId(BigInt(reader.longLength()), BigInt(reader.longLength()));
  const length = reader.length();
  const lastId = readId();
  const [, deletedId, added] =
    release === 5 ? [LOWEST_ID, LOWEST_ID, length] : [readId(), readId(), reader.length()];
  wellFormed(length === entries.length && added >= length && added <= entriesAddedMax(level));
  wellFormed(entries.every(([id], i) => id > (entries[i - 1]?.[0] ?? LOWEST_ID) && id <= lastId));
  if (reader.length() > 0) throw new CommandError(HAS_GROUPS);
  if (release === 8) {
    // Idempotent producers: two limits, the number of producers, then two counters.
    const [, , producers] = Array.from({ length: 3 }, () => reader.length());
    if (producers !== 0) throw new CommandError(HAS_GROUPS);
    reader.length();
    reader.length();
  }
  return { kind: 'stream', entries, marks: { length, lastId, deletedId, added } };
}

class NodeCursor {
  readonly #items: readonly ByteString[];
  #at = 0;

  constructor(items: readonly ByteString[]) {
    this.#items = items;
  }

  get left(): number {
    return this.#items.length - this.#at;
  }

  take(count: number): ByteString[] {
    wellFormed(count >= 0 && count <= this.left);
    this.#at += count;
    return this.#items.slice(this.#at - count, this.#at);
  }

  integer(): Integer {
    const value = parseInteger(this.#items[this.#at++] ?? '');
    wellFormed(value !== undefined);
    return value;
  }
}

/** A node has a base ID and field names, then entries encoded relative to them. */
function readNode(reader: PayloadReader): Entry[] {
  const first = reader.string();
  wellFormed(first.length === ID_BYTES);
  const [ms, sequence] = halves(first);
  const node = new NodeCursor(readListpack(reader));
  const [live] = [node.integer(), node.integer()];
  const names = node.take(Number(node.integer()));
  const namesBytes = names.join('').length;
  wellFormed(node.integer() === 0);
  const from = (base: bigint) => BigInt.asUintN(64, base + BigInt(node.integer()));
  const entries: Entry[] = [];
  while (node.left > 0) {
    const flags = Number(node.integer());
    const id = makeId(from(ms), from(sequence));
    const isSame = (flags & SAME_FIELDS) !== 0;
    reader.count(isSame ? namesBytes : 0);
    const fields = isSame
      ? node.take(names.length).flatMap((value, i) => [names[i]!, value])
      : node.take(2 * Number(node.integer()));
    wellFormed(fields.length > 0 && node.integer() > 0);
    if ((flags & DELETED) === 0) entries.push([id, fields]);
  }
  wellFormed(entries.length === live);
  return entries;
}
