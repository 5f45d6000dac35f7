import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { BudgetExceeded } from '@lockstep/state-machine';
import type { CommandSpec, Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { HIGHEST_ID, LOWEST_ID, parseId } from '../state/stream-id.ts';
import { elementBytes, type RedisValue, sizeOf } from '../state/value.ts';
import {
  deleteKey,
  dropFormer,
  isFree,
  putCollection,
  replaceText,
  setExpiry,
  writing,
} from '../values/access.ts';
import {
  BAD_FORMAT,
  BYTES_PER_STEP,
  encodeLength,
  ITEM_STEPS,
  PAYLOAD_BYTES_MAX,
  PayloadReader,
  TOO_MUCH,
  withFooter,
} from '../values/dump/payload.ts';
import { HAS_GROUPS } from '../values/dump/streams.ts';
import { type Dumped, encodeValue, readValue } from '../values/dump/values.ts';
import { anyExpiry, type Expiry } from '../values/expiry.ts';
import { itemsOf, pushItems } from '../values/list-items.ts';
import { membersOf, putMembers } from '../values/members.ts';
import { addEntry, lengthOf, marksOf, NEW_STREAM, showEntries } from '../values/stream-entries.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { requireInteger } from '../wire/integer.ts';
import { OK, type Reply } from '../wire/reply.ts';
import { family, GROW, NOT_FOR_LOCKS, oneKey, READ } from './row.ts';

/** Budget steps per dumped element, and per stream entry that is dumped or restored. */
const ELEMENT_STEPS = 60;
const ENTRY_STEPS = 300;

function fetchValue(execution: Execution, value: RedisValue): Dumped {
  if (value.kind === 'string') return value;
  execution.spend(ELEMENT_STEPS * sizeOf(value) + ENTRY_STEPS * lengthOf(value));
  const { kind } = value;
  if (kind === 'list') return { kind, items: itemsOf(execution, value) };
  if (kind !== 'stream') return { kind, elements: [...membersOf(execution, value)] };
  const entries = showEntries(execution, value, [LOWEST_ID, HIGHEST_ID], 0).map(([id, fields]) => {
    execution.spend(ITEM_STEPS * fields.length);
    return [parseId(id), fields] as const;
  });
  return { kind, entries, marks: marksOf(value) };
}

function bytesOf(value: Dumped): number {
  if (value.kind === 'string') return value.text.length;
  if ('elements' in value) return value.elements.reduce((sum, one) => sum + elementBytes(one), 0);
  const texts = value.kind === 'list' ? value.items : value.entries.flat(2);
  return texts.reduce((sum, text) => sum + text.length, 0);
}

function dump(execution: Execution, argv: readonly ByteString[]): Reply {
  const record = execution.get(argv[1]!);
  if (record === undefined) return null;
  const value = fetchValue(execution, record.value);
  const bytes = bytesOf(value);
  if (bytes > PAYLOAD_BYTES_MAX) throw new CommandError(TOO_MUCH);
  execution.spend(Math.floor(bytes / BYTES_PER_STEP));
  return withFooter(encodeValue(value));
}

/** IDLETIME and FREQ are eviction hints. They are validated, then ignored. */
function checkHint(word: string, text: ByteString): void {
  const value = requireInteger(text);
  if (value >= 0 && (word === 'IDLETIME' || value <= 255)) return;
  const most = word === 'FREQ' ? ' and <= 255' : '';
  throw new CommandError(`ERR Invalid ${word} value, must be >= 0${most}`);
}

function parseOptions(argv: readonly ByteString[]): ReadonlySet<string> {
  const given = new Set<string>();
  for (let i = 4; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    given.add(word);
    if (word === 'REPLACE' || word === 'ABSTTL') continue;
    const isHint = (word === 'IDLETIME' || word === 'FREQ') && ++i < argv.length;
    if (!isHint || (given.has('IDLETIME') && given.has('FREQ')))
      throw new CommandError(SYNTAX_ERROR);
    checkHint(word, argv[i]!);
  }
  return given;
}

/** `key` must be absent. */
function storeValue(execution: Execution, key: ByteString, value: Dumped, expiry?: Expiry): void {
  if (value.kind === 'string') {
    replaceText(execution, key, value.text, expiry);
    return;
  }
  if (value.kind === 'list') pushItems(execution, key, undefined, value.items, 'tail');
  else if (value.kind === 'stream') {
    let stream = NEW_STREAM;
    for (const [id, fields] of value.entries) stream = addEntry(execution, stream, id, fields);
    putCollection(execution, key, { ...stream, marks: value.marks });
  } else putMembers(execution, key, value.kind, undefined, value.elements);
  if (expiry !== undefined) setExpiry(execution, key, execution.get(key)!, expiry);
}

/** RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]. */
function restore(execution: Execution, argv: readonly ByteString[]): Reply {
  const [, key, ttl, payload] = argv as [ByteString, ByteString, ByteString, ByteString];
  const options = parseOptions(argv);
  if (!options.has('REPLACE') && !isFree(execution, key)) {
    throw new CommandError('BUSYKEY Target key name already exists.');
  }
  if (requireInteger(ttl) < 0) throw new CommandError('ERR Invalid TTL value, must be >= 0');
  const reader = new PayloadReader(payload, (steps) => execution.spend(steps));
  const value = readValue(reader, execution.reader.featureLevel);
  const unit = options.has('ABSTTL') ? 'PXAT' : 'PX';
  const expiry = ttl === '0' ? undefined : anyExpiry(execution, unit, ttl, 'restore');
  if (expiry?.past === true) {
    deleteKey(execution, key);
    return OK;
  }
  if (value.kind === 'stream') execution.spend(ENTRY_STEPS * value.entries.length);
  dropFormer(execution, key);
  writing(execution).delete(keyspaceOf(execution.db), key);
  storeValue(execution, key, value, expiry);
  execution.notify('g', 'restore', key);
  return OK;
}

/** The shortest payloads that cause these errors. An empty payload causes WRONG_FOOTER. */
const STAND_INS = new Map([
  [BAD_FORMAT, withFooter('')],
  [TOO_MUCH, withFooter(`\0\xc3\0${encodeLength(PAYLOAD_BYTES_MAX + 1)}`)],
  [HAS_GROUPS, withFooter('\x0f\0\0\0\0\x01')],
]);

/**
 * Keeps a bad payload out of the log, by replacing it with a short one that causes the same error.
 * The error must come from apply, because BUSYKEY takes precedence and EXEC reports errors in
 * order. This check does not yield, so it gives up on a payload that expands a lot.
 */
function withSoundPayload(argv: readonly ByteString[]): ByteString[] {
  let stepsLeft = (ITEM_STEPS + 1) * argv[3]!.length;
  const spend = (steps: number) => {
    stepsLeft -= steps;
    if (stepsLeft < 0) throw new BudgetExceeded('a payload unpacks to too much for the server');
  };
  try {
    readValue(new PayloadReader(argv[3]!, spend));
    return [...argv];
  } catch (failure) {
    if (failure instanceof BudgetExceeded) return [...argv];
    if (!(failure instanceof CommandError)) throw failure;
    return argv.with(3, STAND_INS.get(failure.reply.text) ?? '');
  }
}

const { read, write } = family(['keyspace'], SINCE.redisCollections);

export const dumpCommands: readonly CommandSpec[] = [
  read('dump', 2, READ, oneKey('RO access'), 'Returns a value in the format of Redis.', dump),
  write('restore', -4, GROW, oneKey('OW update'), 'Makes a key of what DUMP gave.', restore, {
    ...NOT_FOR_LOCKS,
    bridged: { refused: 'Moved' },
    categories: ['keyspace', 'dangerous'],
    sealed: withSoundPayload,
  }),
];
