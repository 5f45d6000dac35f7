import { type ByteString, printable } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { ErrorReply, type RespClient, type RespValue } from '../client/resp-client.ts';
import { type CopyTarget, KeyCopier } from '../import/key-copy.ts';
import { RedisSource } from '../import/source.ts';
import { encodeCopy } from '../procedures/forwarding.ts';
import type { CutOverPlan } from '../state/forwarding.ts';
import { DATABASES } from '../state/keyspace-numbers.ts';
import { isError, type Reply } from '../wire/reply.ts';
import { attempt, fieldsOf } from './old-server.ts';
import { ForwardingRefusal, resultOf } from './steps.ts';

/** A batch stays well within the default budget of a transaction. */
const BATCH = { words: 3000, bytes: 512 * 1024 } as const;
const KEY_SHOWN_MAX = 200;

interface Call {
  readonly words: readonly ByteString[];
  resolve(value: RespValue): void;
  reject(error: unknown): void;
}

/** Puts the calls that are made together into one command of the log. */
class LogTarget implements CopyTarget {
  readonly #submit: (commands: (readonly ByteString[])[]) => Promise<unknown>;
  #calls: Call[] = [];
  #words = 0;
  #bytes = 0;

  constructor(replica: Replica, number: number, db: number) {
    this.#submit = (commands) => resultOf(replica, encodeCopy({ attempt: number, db, commands }));
  }

  call(...words: readonly ByteString[]): Promise<RespValue> {
    const bytes = words.reduce((sum, word) => sum + word.length, 0);
    const isFull = this.#words + words.length > BATCH.words || this.#bytes + bytes > BATCH.bytes;
    if (isFull) this.#flush();
    if (this.#calls.length === 0) process.nextTick(() => this.#flush());
    this.#words += words.length;
    this.#bytes += bytes;
    return new Promise((resolve, reject) => this.#calls.push({ words, resolve, reject }));
  }

  #flush(): void {
    const calls = this.#calls;
    [this.#calls, this.#words, this.#bytes] = [[], 0, 0];
    if (calls.length === 0) return;
    this.#submit(calls.map(({ words }) => words)).then(
      (replies) => {
        for (const [at, reply] of (replies as Reply[]).entries()) {
          if (isError(reply)) calls[at]!.reject(new ErrorReply(reply.text));
          else calls[at]!.resolve(reply === null ? null : 'OK');
        }
      },
      (error: unknown) => {
        for (const { reject } of calls) reject(error);
      },
    );
  }
}

/** Copies the old server's functions and selected keys. Throws at the first that it cannot. */
export async function copyInto(
  replica: Replica,
  number: number,
  client: RespClient,
  { match, database }: CutOverPlan,
): Promise<{ copied: number; leftBehind: number }> {
  const libraries = await attempt(client, 'FUNCTION', 'LIST', 'WITHCODE');
  for (const { library_code: code } of Array.isArray(libraries) ? libraries.map(fieldsOf) : []) {
    await new LogTarget(replica, number, 0).call('FUNCTION', 'LOAD', 'REPLACE', code ?? '');
  }
  const source = await RedisSource.over(client);
  const counts = await source.countKeys(undefined);
  if (source.warnings.length > 0 && database === undefined) {
    throw new ForwardingRefusal(`${source.warnings[0]}; name a database with --db`);
  }
  let copied = 0;
  for (const db of database === undefined ? counts.keys() : [database]) {
    if (db >= DATABASES) {
      throw new ForwardingRefusal(`database ${db} has keys, but Lockstep has only 0 to 15`);
    }
    await source.select(db);
    await new KeyCopier(source, new LogTarget(replica, number, db), 'unseen').copyAll(match, {
      count(outcome) {
        if (outcome === 'imported') copied++;
      },
      leaveOut(why, key) {
        const name = printable(Buffer.from(key.slice(0, KEY_SHOWN_MAX), 'latin1').toString());
        const next = 'delete it, or leave it behind with --match';
        throw new ForwardingRefusal(`cannot copy keys ${why}, such as '${name}'; ${next}`);
      },
    });
  }
  const total = [...counts.values()].reduce((sum, keys) => sum + keys, 0);
  const isAll = match === undefined && database === undefined;
  return { copied, leftBehind: isAll ? 0 : Math.max(0, total - copied) };
}
