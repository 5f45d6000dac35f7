import type { ByteString } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import { type Collection, sizeOf } from '../state/value.ts';
import { membersOf } from '../values/members.ts';
import { parseInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';

/** Redis's default limits for its compact encodings: element count and text length. */
const COMPACT_MAX = { hash: 512, set: 512, zset: 128 } as const;
const COMPACT_TEXT_MAX = 64;
const EMBEDDED_TEXT_MAX = 44;

/** OBJECT ENCODING: the encoding that Redis would use for the value. */
export function encoding(execution: Execution, argv: readonly ByteString[]): Reply {
  const value = execution.get(argv[2]!)?.value;
  if (value === undefined) return null;
  if (value.kind !== 'string') return collectionEncoding(execution, value);
  if (parseInteger(value.text) !== undefined) return 'int';
  return value.text.length <= EMBEDDED_TEXT_MAX ? 'embstr' : 'raw';
}

function collectionEncoding(execution: Execution, value: Collection): Reply {
  const { kind } = value;
  if (kind === 'list') return 'quicklist';
  if (kind === 'stream') return 'stream';
  const isCompact = sizeOf(value) <= COMPACT_MAX[kind] && everyFits(execution, value);
  if (kind === 'set') return isCompact ? 'intset' : 'hashtable';
  if (isCompact) return 'listpack';
  return kind === 'hash' ? 'hashtable' : 'skiplist';
}

function everyFits(execution: Execution, value: Collection): boolean {
  for (const element of membersOf(execution, value)) {
    const text = typeof element.value === 'string' ? element.value : '';
    if (Math.max(element.name.length, text.length) > COMPACT_TEXT_MAX) return false;
    if (value.kind === 'set' && parseInteger(element.name) === undefined) return false;
  }
  return true;
}
