import type { ByteString } from '@lockstep/model';
import { ErrorReply, type RespClient } from '../../client/resp-client.ts';
import {
  isTooLarge,
  LeftOut,
  measureKey,
  readKey,
  readLocks,
  type SourceKey,
  TYPES,
} from './key-read.ts';
import { matching, type RedisSource } from './source.ts';

/** Items of a collection per command, and commands in flight for one key. */
const PAGE = 200;
const PIPELINED = 16;
/** A collection is built under this prefix and renamed when it is complete. */
const UNFINISHED = 'lockstep-import:';
/** Limits the items in one command. A single larger item is sent alone. */
const ITEMS_BYTES = 512 * 1024;
/** Larger keys are copied one at a time, so that memory holds only one of them. */
const SMALL = { items: 128, bytes: 64 * 1024 } as const;

/** `gone`: the key has vanished from the source. `there`: it already exists in the target. */
export type Outcome = 'imported' | 'there' | 'gone';

/**
 * What happens to a key that the target has. `unseen`: the target began empty and no client can see
 * it, so keys are written in place.
 */
export type CopyMode = 'keep' | 'replace' | 'unseen';
export type CopyTarget = Pick<RespClient, 'call'>;

export interface CopyReport {
  count(outcome: Outcome, key?: ByteString): void;
  /** Called for each pattern that a key matches. */
  matched?(pattern: string): void;
  /** It may throw to end the copy. */
  leaveOut(why: string, key: ByteString): void;
}

type Write = readonly [command: string, ...items: ByteString[]];

/** Copies keys with their types and TTLs. */
export class KeyCopier {
  readonly #source: RedisSource;
  readonly #target: CopyTarget;
  readonly #mode: CopyMode;
  #lastLarge: Promise<unknown> = Promise.resolve();

  constructor(source: RedisSource, target: CopyTarget, mode: CopyMode) {
    this.#source = source;
    this.#target = target;
    this.#mode = mode;
  }

  /** Copies the keys of the source's selected database that match any pattern, or else all. */
  async copyAll(
    pattern: string | readonly string[] | undefined,
    report: CopyReport,
  ): Promise<void> {
    const patterns = [pattern ?? []].flat();
    // SCAN takes only one pattern.
    const isSeveral = patterns.length > 1;
    const isSelected = (key: ByteString): boolean => {
      const matched = isSeveral ? matching(patterns, key) : patterns;
      for (const one of matched) report.matched?.(one);
      return !isSeveral || matched.length > 0;
    };
    const isUnseen = this.#mode === 'unseen';
    let writing: Promise<unknown> = Promise.resolve();
    for await (const found of this.#source.scan(isSeveral ? undefined : patterns[0])) {
      const keys = found.filter(isSelected);
      const locks = isUnseen && keys.length > 0 ? await readLocks(this.#source, keys) : [];
      const copying = keys.map(async (key, at) => {
        try {
          report.count(await this.#copy(key, locks[at]), key);
        } catch (error) {
          if (!(error instanceof LeftOut)) throw error;
          report.leaveOut(error.message, key);
        }
      });
      const [before, page] = [writing, Promise.all(copying)];
      writing = page;
      page.catch(() => undefined);
      // Keys that are written in place let the next page be read meanwhile.
      await (isUnseen ? before : page);
    }
    await writing;
  }

  /** Rejects with LeftOut when this key cannot be copied. */
  async #copy(key: ByteString, known: SourceKey | undefined): Promise<Outcome> {
    if (key.startsWith(UNFINISHED)) throw new LeftOut(`with the reserved prefix ${UNFINISHED}`);
    if (known !== undefined) return this.#write(key, known).catch(targetRefusal);
    if (this.#mode === 'keep' && (await this.#target.call('EXISTS', key)) === 1) return 'there';
    const measured = await measureKey(this.#source, key).catch(sourceRefusal);
    if (measured === undefined) return 'gone';
    const { type, size } = measured;
    const move = async (): Promise<Outcome> => {
      const read = await readKey(this.#source, key, type).catch(sourceRefusal);
      return read === undefined ? 'gone' : this.#write(key, read).catch(targetRefusal);
    };
    if (size <= (type === 'string' ? SMALL.bytes : SMALL.items)) return move();
    const moved = this.#lastLarge.then(move);
    this.#lastLarge = moved.catch(() => undefined);
    return moved;
  }

  async #write(key: ByteString, read: SourceKey): Promise<Outcome> {
    if (read.type !== 'string') {
      const isUnseen = this.#mode === 'unseen';
      return isUnseen ? this.#writeInPlace(key, read) : this.#writeCollection(key, read);
    }
    const value = read.value as ByteString;
    if (isTooLarge(value.length, key)) throw tooLarge('a value');
    const left = msLeft(read);
    if (left === 0) return 'gone';
    const options = left ? ['PX', String(left)] : [];
    if (this.#mode !== 'replace') options.push('NX');
    return (await this.#target.call('SET', key, value, ...options)) === null ? 'there' : 'imported';
  }

  /** Sends the last writes together with `then`, and resolves to its reply. */
  async #fill(name: ByteString, writes: readonly Write[], then: () => Write): Promise<unknown> {
    const send = ([command, ...items]: Write) => this.#target.call(command, name, ...items);
    let sent = [send(['DEL'])];
    for (const write of writes) {
      if (sent.push(send(write)) < PIPELINED) continue;
      await Promise.all(sent);
      sent = [];
    }
    return (await Promise.all([send(then()), ...sent]))[0];
  }

  async #writeInPlace(key: ByteString, read: SourceKey): Promise<Outcome> {
    const expires = read.expiresAtMs !== undefined;
    const expiry = (): Write => (expires ? ['PEXPIRE', String(msLeft(read))] : ['PERSIST']);
    await this.#fill(key, [...writesOf(key, read)], expiry);
    return 'imported';
  }

  /** Writes under a temporary name, so that an interrupted import leaves no partial key. */
  async #writeCollection(key: ByteString, read: SourceKey): Promise<Outcome> {
    const target = this.#target;
    const unfinished = UNFINISHED + key;
    let outcome: Outcome = 'gone';
    try {
      const writes = [...writesOf(key, read)];
      const size = await this.#fill(unfinished, writes, () => [TYPES[read.type].size]);
      if (size !== sizeOf(read)) throw new LeftOut('that another client changed during the copy');
      outcome = await this.#publish(unfinished, key, msLeft(read));
      return outcome;
    } finally {
      if (outcome !== 'imported') await target.call('DEL', unfinished).catch(() => undefined);
    }
  }

  async #publish(unfinished: ByteString, key: ByteString, left?: number): Promise<Outcome> {
    if (left === 0) return 'gone';
    if (left !== undefined) await this.#target.call('PEXPIRE', unfinished, String(left));
    try {
      const renamed = await this.#target.call(
        this.#mode === 'replace' ? 'RENAME' : 'RENAMENX',
        unfinished,
        key,
      );
      return renamed === 0 ? 'there' : 'imported';
    } catch (error) {
      if (left !== undefined && /no such key/.test((error as Error).message)) return 'gone';
      throw error;
    }
  }
}

/** These errors affect one key. Any other, such as no leader or no space, ends the import. */
function targetRefusal(error: unknown): never {
  if (!(error instanceof ErrorReply) || !/^(ERR|WRONGTYPE) /.test(error.message)) throw error;
  throw new LeftOut(`refused with '${error.message}'`);
}

function sourceRefusal(error: unknown): never {
  const message = error instanceof ErrorReply ? error.message : '';
  if (/^(MOVED|ASK|TRYAGAIN) /.test(message)) {
    throw new LeftOut('that another node of the Redis Cluster serves');
  }
  if (message.startsWith('NOPERM')) {
    const [, command] = /run the '(.*?)' command/.exec(message) ?? [];
    throw new LeftOut(`that the source user may not read${command ? ` with ${command}` : ''}`);
  }
  if (message.startsWith('ERR ')) throw new LeftOut(`that the source refused with '${message}'`);
  throw error;
}

const msLeft = ({ expiresAtMs }: SourceKey): number | undefined =>
  expiresAtMs === undefined ? undefined : Math.max(0, Math.ceil(expiresAtMs - performance.now()));

const tooLarge = (what: string): LeftOut =>
  new LeftOut(`with ${what} of more than 4 MiB, the most that an import copies at once`);

const FILLS = {
  list: { command: 'RPUSH', words: 1 },
  set: { command: 'SADD', words: 1 },
  hash: { command: 'HSET', words: 2 },
  zset: { command: 'ZADD', words: 2 },
} as const;

function sizeOf({ type, value }: SourceKey): number {
  return (value as unknown[]).length / (type === 'hash' || type === 'zset' ? 2 : 1);
}

/** The commands that fill a collection, without its name. */
function* writesOf(key: ByteString, read: SourceKey): Generator<Write> {
  if (read.type === 'stream' || read.type === 'string') return yield* streamWrites(key, read);
  const { command, words } = FILLS[read.type];
  const given = read.value as ByteString[];
  // ZRANGE returns member then score, but ZADD takes score then member.
  const items = read.type === 'zset' ? given.map((_, at) => given[at ^ 1]!) : given;
  let first = 0;
  let bytes = 0;
  for (let at = 0; at < items.length; at += words) {
    const size = items[at]!.length + (words === 2 ? items[at + 1]!.length : 0);
    if (isTooLarge(size, key)) throw tooLarge('an item');
    if (at > first && (bytes + size > ITEMS_BYTES || at - first >= PAGE * words)) {
      yield [command, ...items.slice(first, at)];
      first = at;
      bytes = 0;
    }
    bytes += size;
  }
  yield [command, ...items.slice(first)];
}

/** Entries keep their IDs, and new IDs will be above all that the source has issued. */
function* streamWrites(key: ByteString, { value, lastId = '0-0' }: SourceKey): Generator<Write> {
  const entries = value as [id: string, fields: ByteString[]][];
  for (const [id, fields] of entries) {
    if (isTooLarge(fields.join('').length, key)) throw tooLarge('an entry');
    yield ['XADD', id, ...fields];
  }
  // Only XADD creates a stream, so add an entry and trim it at once.
  if (entries.length === 0) yield ['XADD', 'MAXLEN', '0', '0-1', 'none', ''];
  yield ['XSETID', lastId];
}
