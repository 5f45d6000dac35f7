// The commands whose work depends on the stored data, and how many elements each goes through.
// The work of all others is bounded by their arguments.
import type { ByteString } from '@lockstep/model';
import type { Extent } from '../state/extent.ts';
import { selectedCount } from './sorted-set-range.ts';

type Elements = Extent['elements'];
type Words = readonly ByteString[];

/** A string of this length costs as much to copy as an element costs to read. */
export const BYTES_PER_ELEMENT = 1024;

const whole: Elements = (sizes, _, keys) => keys.reduce((sum, key) => sum + sizes.of(key), 0);
/** The first key is the target, which is dropped in batches. */
const sources: Elements = (sizes, argv, keys) => whole(sizes, argv, keys.slice(1));
const first: Elements = (sizes, _, [key = '']) => sizes.of(key);

const numberAt = (argv: Words, at: number): number => Math.abs(Number(argv[at])) || 0;

function option(argv: Words, name: string, from: number): number | undefined {
  const at = argv.findIndex(
    (word, i) => i >= from && word.length < 8 && word.toUpperCase() === name,
  );
  return at < 0 ? undefined : numberAt(argv, at + 1);
}

const upTo =
  (count: (argv: Words) => number | undefined): Elements =>
  (sizes, argv, keys) =>
    Math.min(count(argv) ?? Number.POSITIVE_INFINITY, whole(sizes, argv, keys));

/** A negative count repeats elements. */
const chosen: Elements = (sizes, argv, keys) =>
  argv[2]?.startsWith('-')
    ? numberAt(argv, 2)
    : Math.min(numberAt(argv, 2), first(sizes, argv, keys));

const listRange: Elements = (sizes, argv) => {
  const size = sizes.of(argv[1]!);
  const [from, to] = [Number(argv[2]), Number(argv[3])].map((at) => (at < 0 ? size + at : at));
  return Math.max(0, Math.min(size - 1, to!) - Math.max(0, from!) + 1) || 0;
};

const outsideListRange: Elements = (sizes, argv, keys) =>
  sizes.of(argv[1]!) - listRange(sizes, argv, keys);

/** `MAXLEN [= | ~] n` leaves n entries, and `MINID` may leave none. */
const trimmed: Elements = (sizes, argv) => {
  const at = argv.findIndex((word, i) => i > 1 && i < 4 && /^(?:maxlen|minid)$/i.test(word));
  if (at < 0) return 0;
  const kept = /^maxlen$/i.test(argv[at]!) ? numberAt(argv, at + 1) || numberAt(argv, at + 2) : 0;
  return Math.max(0, sizes.of(argv[1]!) - kept);
};

const bitsAt: Elements = (sizes, argv) => {
  const offsets = argv.map((word, at) => (/^[iu]\d+$/i.test(word) ? numberAt(argv, at + 1) : 0));
  return offsets.reduce(
    (most, bit) => Math.max(most, bit / 8 / BYTES_PER_ELEMENT),
    sizes.of(argv[1]!),
  );
};

const ROWS: readonly (readonly [names: string, Extent['action'], Elements, isUpperBound?: true])[] =
  [
    ['smembers hkeys hvals hgetall dump sunion', 'reads', whole],
    ['sinter sdiff sintercard zintercard lpos', 'reads', whole, true],
    ['zunion sort_ro', 'sorts', whole],
    ['zinter zdiff', 'sorts', whole, true],
    ['sunionstore zunionstore', 'writes', sources],
    ['sinterstore sdiffstore zinterstore zdiffstore', 'writes', sources, true],
    ['copy move', 'writes', first],
    ['rename renamenx', 'moves', first],
    ['sort', 'writes', first, true],
    ['lrem linsert', 'writes', first, true],
    ['lrange', 'reads', listRange],
    ['ltrim', 'writes', outsideListRange, true],
    ['spop lpop rpop zpopmin zpopmax', 'writes', upTo((argv) => numberAt(argv, 2))],
    ['lmpop blmpop zmpop bzmpop', 'writes', upTo((argv) => option(argv, 'COUNT', 4) ?? 0)],
    ['srandmember hrandfield zrandmember', 'reads', chosen],
    ['sscan hscan zscan', 'reads', upTo((argv) => option(argv, 'COUNT', 3) ?? 0)],
    ['zrange zrevrange zrangebyscore zrevrangebyscore', 'reads', selectedCount],
    ['zrangebylex zrevrangebylex', 'reads', selectedCount],
    ['zrangestore zremrangebyrank zremrangebyscore zremrangebylex', 'writes', selectedCount],
    ['xrange xrevrange xread', 'reads', upTo((argv) => option(argv, 'COUNT', 1)), true],
    ['xinfo|stream', 'reads', whole, true],
    ['xtrim xadd', 'reads', trimmed, true],
    ['append getrange substr getdel getex getset digest lcs', 'reads', whole, true],
    [
      'setrange',
      'reads',
      (sizes, argv) => sizes.of(argv[1]!) + numberAt(argv, 2) / BYTES_PER_ELEMENT,
    ],
    ['bitfield', 'reads', bitsAt],
    ['keys', 'reads', (sizes) => sizes.keyCount(), true],
    ['scan', 'reads', (sizes, argv) => Math.min(sizes.keyCount(), option(argv, 'COUNT', 2) ?? 0)],
    ['flushdb', 'reads', (sizes) => sizes.keyCount(), true],
    ['flushall swapdb', 'reads', (sizes) => sizes.keyCount(true), true],
    ['eval evalsha eval_ro evalsha_ro fcall fcall_ro', 'reads', whole, true],
  ];

/** By the command's name. */
export const EXTENTS: ReadonlyMap<string, Extent> = new Map(
  ROWS.flatMap(([names, action, elements, isUpperBound = false]) =>
    names.split(' ').map((name) => [name, { action, elements, isUpperBound }] as const),
  ),
);
