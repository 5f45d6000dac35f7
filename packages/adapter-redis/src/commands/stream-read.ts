import {
  type ByteString,
  copyBytes,
  fromByteString,
  NameMap,
  SINCE,
  toByteString,
} from '@lockstep/model';
import type { Transaction, Waiter, WaiterKind } from '@lockstep/state-machine';
import type { CommandSpec, Execution } from '../state/command.ts';
import { databaseOf, keyspaceOf } from '../state/keyspaces.ts';
import {
  HIGHEST_ID,
  ID_BYTES,
  idAfter,
  idText,
  LOWEST_ID,
  parseId,
  type StreamId,
} from '../state/stream-id.ts';
import { writing } from '../values/access.ts';
import { getStream, marksOf, newestId, showEntries } from '../values/stream-entries.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { parseTimeoutMs } from '../wire/timeout.ts';
import { family, type Keys, keysAt } from './row.ts';

interface Reading {
  /** The most entries per stream. 0 means all. */
  readonly count: number;
  /** Undefined: do not wait. 0: wait forever. */
  readonly blockMs: number | undefined;
  readonly keys: readonly ByteString[];
  /** Unparsed. */
  readonly ids: readonly ByteString[];
}

const UNBALANCED =
  "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.";

function parseReading(argv: readonly ByteString[]): Reading {
  let count = 0;
  let blockMs: number | undefined;
  for (let i = 1; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    const next = argv[i + 1];
    if (word === 'BLOCK' && next !== undefined) {
      blockMs = parseTimeout(next);
      i++;
    } else if (word === 'COUNT' && next !== undefined) {
      count = Math.max(0, clampInteger(requireInteger(next)));
      i++;
    } else if (word === 'STREAMS' && next !== undefined) {
      const words = argv.slice(i + 1);
      if (words.length % 2 === 1) throw new CommandError(UNBALANCED);
      const middle = words.length / 2;
      return { count, blockMs, keys: words.slice(0, middle), ids: words.slice(middle) };
    } else if ((word === 'GROUP' && i + 2 < argv.length) || word === 'NOACK') {
      throw new CommandError(
        `ERR The ${word} option is only supported by XREADGROUP. You called XREAD instead.`,
      );
    } else throw new CommandError(SYNTAX_ERROR);
  }
  throw new CommandError(SYNTAX_ERROR);
}

function parseTimeout(text: ByteString): number {
  const ms = parseTimeoutMs(text);
  if (ms > Number.MAX_SAFE_INTEGER / 2) throw new CommandError('ERR timeout is out of range');
  return ms;
}

/** The ID after which the client reads. `$` is the stream's `lastId`. */
function parseAfter(execution: Execution, key: ByteString, text: ByteString): StreamId {
  const stream = getStream(execution, key);
  if (text === '$') return stream === undefined ? LOWEST_ID : marksOf(stream).lastId;
  if (text === '>') {
    throw new CommandError(
      'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> ' +
        '<consumer> option.',
    );
  }
  return parseId(text);
}

function xread(execution: Execution, argv: readonly ByteString[]): Reply {
  const { count, blockMs, keys, ids } = parseReading(argv);
  const after = keys.map((key, i) => parseAfter(execution, key, ids[i]!));
  const items: Reply[] = [];
  for (const [i, key] of keys.entries()) {
    const stream = getStream(execution, key);
    const first = idAfter(after[i]!);
    if (stream === undefined || first === undefined) continue;
    const shown = showEntries(execution, stream, [first, HIGHEST_ID], count);
    if (shown.length > 0) items.push(key, shown);
  }
  if (items.length > 0) return { kind: 'map', items, paired: true };
  if (blockMs === undefined || execution.nested) return NULL_ARRAY;
  const deadline = blockMs === 0 ? 0 : execution.time + blockMs;
  const behind = new NameMap<StreamId>();
  // As in Redis, a repeated key uses its first ID.
  for (const [i, key] of keys.entries()) if (!behind.has(key)) behind.set(key, after[i]!);
  const waiter = writing(execution).enqueueWaiter(
    READERS,
    keyspaceOf(execution.db),
    [...behind.keys()],
    deadline,
    copyBytes(fromByteString([...behind.values()].join(''))),
  );
  return { kind: 'queued', waiter: waiter.id };
}

const READERS = 'redis.read-stream';

/** A waiter's result: the stream with new entries, and the ID after which its origin reads. */
type Ready = readonly [key: ByteString, after: StreamId];

/** Readers consume nothing, so one that finds no new entry does not hold up later ones. */
export const streamReaders: WaiterKind = {
  name: READERS,
  serve(
    tx: Transaction,
    { keyspace, keys, args }: Waiter,
    changed: Pick<ReadonlySet<ByteString>, 'has'>,
  ): Ready | undefined {
    const db = databaseOf.get(keyspace)!;
    for (const [i, key] of keys.entries()) {
      if (!changed.has(key)) continue;
      const value = tx.get(keyspaceOf(db), key)?.value;
      if (value?.kind !== 'stream') continue;
      const after = toByteString(args.subarray(i * ID_BYTES, (i + 1) * ID_BYTES));
      // Test the cheap condition first: thousands of readers may wait for a much later ID.
      const isNewer = marksOf(value).lastId > after && newestId({ reader: tx, db }, value) > after;
      if (isNewer) return [key, after];
    }
    return undefined;
  },
};

function keysOfRead(argv: readonly ByteString[]): readonly ByteString[] | undefined {
  const at = argv.findIndex((word) => /^streams$/i.test(word)) + 1;
  if (at === 0 || (argv.length - at) % 2 === 1) return undefined;
  return argv.slice(at, (at + argv.length) / 2);
}

/** Invalid arguments need not be handled here, because the command then fails without blocking. */
function mayBlock(argv: readonly ByteString[]): boolean {
  for (let i = 1; i < argv.length; i += 2) {
    if (!/^count$/i.test(argv[i]!)) return /^block$/i.test(argv[i]!);
  }
  return false;
}

const flags = ['readonly', 'blocking', 'movablekeys'] as const;

const { read } = family(['stream'], SINCE.redisCollections);
const STREAMS: Keys = {
  ...keysAt([0, 0, 0], 'RO access'),
  keysOf: keysOfRead,
  search: [{ after: 'STREAMS', share: 2 }],
};

export const streamReadCommands: readonly CommandSpec[] = [
  {
    ...read('xread', -4, flags, STREAMS, 'Returns newer entries of streams.', xread),
    blocks: mayBlock,
    waitsForJobs: true,
    waitMs: (argv) => parseReading(argv).blockMs ?? 0,
    reread(argv, result) {
      const [key, after] = result as Ready;
      return ['XREAD', 'COUNT', String(parseReading(argv).count), 'STREAMS', key, idText(after)];
    },
    unserved: NULL_ARRAY,
  },
];
