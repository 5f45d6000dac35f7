import { type ByteString, LIMITS } from '@lockstep/model';
import { ErrorReply, type RespClient } from '../client/resp-client.ts';

/** Items of a collection per reply and command. */
const PAGE = 200;
/** A collection is built under such a name and renamed when it is whole. */
const UNFINISHED = 'lockstep-import:';
/** Room for the words beside a value. */
const WORDS_BYTES = 1024;
/** Of items in one command, unless it is one item: a list may hold jobs of any size. */
const ITEMS_BYTES = 512 * 1024;
/** Answer of PTTL for a key that is not there. */
const GONE = -2;

/** What became of a key: `gone` at the source meanwhile, or `there` already on our side. */
export type Outcome = 'imported' | 'there' | 'gone';

/** A key that is not taken over; the message follows "keys". */
export class LeftOut extends Error {
  override name = 'LeftOut';
}

/** Copies one key with its type and the time it has left. Rejects with LeftOut when it cannot. */
export async function copyKey(
  source: RespClient,
  target: RespClient,
  key: ByteString,
  replace: boolean,
): Promise<Outcome> {
  const [type, left, there] = await Promise.all([
    source.call('TYPE', key),
    source.call('PTTL', key),
    replace ? 0 : target.call('EXISTS', key),
  ]);
  if (left === GONE) return 'gone';
  if (there === 1) return 'there';
  const lifetime = Number(left) < 0 ? undefined : String(Math.max(1, Number(left)));
  const copy = type === 'string' ? copyString : copyCollection;
  try {
    return await copy({ source, target, key, type: String(type), lifetime, replace });
  } catch (error) {
    // Such a refusal is about this key; what is not (no leader, no space) ends the import.
    if (!(error instanceof ErrorReply) || !/^(ERR|WRONGTYPE) /.test(error.message)) throw error;
    throw new LeftOut(`refused with '${error.message}'`);
  }
}

interface Copy {
  readonly source: RespClient;
  readonly target: RespClient;
  readonly key: ByteString;
  readonly type: string;
  /** Milliseconds; undefined: for ever. */
  readonly lifetime: string | undefined;
  readonly replace: boolean;
}

const isTooLarge = (bytes: number, key: ByteString): boolean =>
  bytes + key.length + WORDS_BYTES > LIMITS.commandBytesMaxRedis;

async function copyString({ source, target, key, lifetime, replace }: Copy): Promise<Outcome> {
  const length = Number(await source.call('STRLEN', key));
  if (isTooLarge(length, key)) {
    throw new LeftOut('of more than 4 MiB, the most that Lockstep keeps in one string');
  }
  const value = (await source.call('GET', key)) as ByteString | null;
  if (value === null) return 'gone';
  const options = [...(lifetime === undefined ? [] : ['PX', lifetime]), ...(replace ? [] : ['NX'])];
  return (await target.call('SET', key, value, ...options)) === null ? 'there' : 'imported';
}

/** Built under another name first, so that a stopped import leaves no half of a key behind. */
async function copyCollection(copy: Copy): Promise<Outcome> {
  const { target, key, lifetime, replace } = copy;
  const unfinished = UNFINISHED + key;
  const discard = () => target.call('DEL', unfinished);
  await discard();
  let isEmpty = true;
  try {
    for await (const writes of itemWrites(copy)) {
      const calls = writes.map(([command, ...items]) => target.call(command, unfinished, ...items));
      await Promise.all(calls);
      isEmpty &&= writes.length === 0;
    }
  } catch (error) {
    await discard().catch(() => undefined);
    throw error;
  }
  if (isEmpty) return 'gone';
  if (lifetime !== undefined) await target.call('PEXPIRE', unfinished, lifetime);
  const renamed = await target.call(replace ? 'RENAME' : 'RENAMENX', unfinished, key);
  if (renamed !== 0) return 'imported';
  await discard();
  return 'there';
}

type Write = readonly [command: string, ...items: ByteString[]];

/** Commands that add the items, each of so many words. */
function* writesOf(
  { key }: Copy,
  command: string,
  items: readonly ByteString[],
  words: number,
): Generator<Write> {
  let first = 0;
  let bytes = 0;
  for (let at = 0; at < items.length; at += words) {
    const size = items[at]!.length + (words === 2 ? items[at + 1]!.length : 0);
    if (isTooLarge(size, key)) {
      throw new LeftOut('with an item of more than 4 MiB, the most that Lockstep takes at once');
    }
    if (at > first && bytes + size > ITEMS_BYTES) {
      yield [command, ...items.slice(first, at)];
      first = at;
      bytes = 0;
    }
    bytes += size;
  }
  if (first < items.length) yield [command, ...items.slice(first)];
}

/** The commands that fill a collection, without its name; those of one array go out together. */
async function* itemWrites(copy: Copy): AsyncGenerator<readonly Write[]> {
  const { type } = copy;
  if (type === 'stream') yield* streamWrites(copy);
  else if (type === 'list') for await (const write of listWrites(copy)) yield [write];
  else if (type === 'set' || type === 'hash' || type === 'zset') {
    for await (const write of scannedWrites(copy, type)) yield [write];
  } else throw new LeftOut(`of type ${type}, which Lockstep does not support`);
}

/** Entries keep their IDs, and the next one gets an ID above all that the source has given. */
async function* streamWrites({ source, key }: Copy): AsyncGenerator<readonly Write[]> {
  let last = '-';
  for (let isMore = true; isMore; ) {
    const range = [last, '+', 'COUNT', String(PAGE + 1)];
    const entries = (await source.call('XRANGE', key, ...range)) as [string, ByteString[]][];
    isMore = entries.length > PAGE;
    // Before Redis 6.2 no range can begin behind an ID.
    const unseen = entries.filter(([id]) => id !== last);
    if (unseen.some(([, fields]) => isTooLarge(fields.join('').length, key))) {
      throw new LeftOut('with an entry of more than 4 MiB, the most that Lockstep takes at once');
    }
    yield unseen.map(([id, fields]) => ['XADD', id, ...fields]);
    last = entries.at(-1)?.[0] ?? last;
  }
  const info = (await source.call('XINFO', 'STREAM', key)) as (string | number)[];
  const told = (name: string) => info[info.indexOf(name) + 1];
  if (told('groups') !== 0) {
    throw new LeftOut('of type stream with consumer groups, which Lockstep does not support');
  }
  const given = String(told('last-generated-id'));
  if (last !== '-') yield [['XSETID', given]];
  else if (given !== '0-0') yield [['XADD', 'MAXLEN', '0', given, 'none', '']];
}

async function* listWrites(copy: Copy): AsyncGenerator<Write> {
  const { source, key } = copy;
  for (let start = 0; ; start += PAGE) {
    const range = [String(start), String(start + PAGE - 1)];
    const items = (await source.call('LRANGE', key, ...range)) as ByteString[];
    yield* writesOf(copy, 'RPUSH', items, 1);
    if (items.length < PAGE) return;
  }
}

const SCANNED = {
  set: { scan: 'SSCAN', write: 'SADD', words: 1 },
  hash: { scan: 'HSCAN', write: 'HSET', words: 2 },
  zset: { scan: 'ZSCAN', write: 'ZADD', words: 2 },
} as const;

async function* scannedWrites(copy: Copy, type: keyof typeof SCANNED): AsyncGenerator<Write> {
  const { source, key } = copy;
  const { scan, write, words } = SCANNED[type];
  let cursor = '0';
  do {
    const reply = await source.call(scan, key, cursor, 'COUNT', String(PAGE));
    const [next, found] = reply as [string, ByteString[]];
    cursor = next;
    // A small collection comes whole, whatever COUNT says.
    for (let at = 0; at < found.length; at += PAGE * words) {
      const items = found.slice(at, at + PAGE * words);
      if (type === 'hash') await refuseExpiringFields(source, key, items);
      yield* writesOf(copy, write, type === 'zset' ? scoresFirst(items) : items, words);
    }
  } while (cursor !== '0');
}

/** ZSCAN answers member and score, ZADD takes score and member. */
const scoresFirst = (items: readonly ByteString[]): ByteString[] =>
  items.map((_, i) => items[i % 2 === 0 ? i + 1 : i - 1]!);

/** Since Redis 7.4 fields may expire one by one; taken over, they would stay for ever. */
async function refuseExpiringFields(
  source: RespClient,
  key: ByteString,
  items: readonly ByteString[],
): Promise<void> {
  const fields = items.filter((_, i) => i % 2 === 0);
  const asked = ['HPTTL', key, 'FIELDS', String(fields.length), ...fields];
  const left = await source.call(...asked).catch((error: Error) => {
    if (error instanceof ErrorReply) return []; // An older Redis, without such fields.
    throw error;
  });
  if ((left as number[]).some((ms) => ms >= 0)) {
    throw new LeftOut('of type hash with fields that expire, which Lockstep does not support');
  }
}
