import type { ByteString } from '@lockstep/model';
import { openAny, type RedisAddress } from '../client/redis-member.ts';
import { ErrorReply, type RespClient } from '../client/resp-client.ts';
import { ImportReport } from './import-report.ts';
import { KeyCopier } from './redis-key-copy.ts';
import { LeftOut } from './redis-key-read.ts';
import { bytesOf, RedisSource, type SourceOptions } from './redis-source.ts';

export interface ImportOptions extends SourceOptions {
  /** Redis ports of the cluster; the first that answers is used. */
  readonly addresses: readonly RedisAddress[];
  readonly password: string;
  /** Defaults to every database that has keys. */
  readonly database?: number | undefined;
  /** Defaults to all keys. */
  readonly match?: string | undefined;
  /** Overwrites existing keys. */
  readonly replace: boolean;
  readonly json?: boolean | undefined;
}

const EXIT_LEFT_OUT = 1;
/** The number of Redis databases in Lockstep. */
const DATABASES = 16;
/** Also the approximate number of keys in flight. */
const KEYS_PER_PAGE = '500';

/**
 * Copies the keys of a running Redis with their types and TTLs. Existing keys are kept by default,
 * so a repeated import resumes. Returns the exit code: 1 if keys were left out.
 */
export async function importRedis(options: ImportOptions): Promise<number> {
  const source = await RedisSource.open(options);
  const target = await openAny(options.addresses, 'latin1').catch((error: Error) => {
    source.close();
    throw error;
  });
  const report = new ImportReport();
  try {
    if (options.password !== '') await target.call('AUTH', bytesOf(options.password));
    const wanted = [...(await source.countKeys(options.database))];
    report.expect(wanted.reduce((sum, [, keys]) => sum + keys, 0));
    for (const [db, keys] of wanted) {
      if (db >= DATABASES)
        report.leaveOut(`of database ${db}; Lockstep has 0 to 15`, undefined, keys);
      else await importDatabase(source, target, [db, keys], options, report);
    }
  } catch (error) {
    report.stop();
    const again = 'run the same command again: it resumes where it stopped';
    throw new Error(`${(error as Error).message}; ${again}`, { cause: error });
  } finally {
    source.close();
    target.close();
  }
  return report.print(source.warnings, options.json) ? 0 : EXIT_LEFT_OUT;
}

async function importDatabase(
  source: RedisSource,
  target: RespClient,
  [db, keys]: readonly [number, number],
  options: ImportOptions,
  report: ImportReport,
): Promise<void> {
  try {
    await source.select(db);
  } catch (error) {
    if (!(error instanceof ErrorReply)) throw error;
    return report.leaveOut(`of database ${db}: ${error.message}`, undefined, keys);
  }
  await target.call('SELECT', String(db));
  const copier = new KeyCopier(source, target, options.replace);
  const match = options.match === undefined ? [] : ['MATCH', bytesOf(options.match)];
  let cursor = '0';
  do {
    const reply = await source.call('SCAN', cursor, ...match, 'COUNT', KEYS_PER_PAGE);
    const [next, found] = reply as [string, ByteString[]];
    cursor = next;
    // SCAN may return a key twice.
    const copying = [...new Set(found)].map(async (key) => {
      try {
        report.count(await copier.copy(key));
      } catch (error) {
        if (!(error instanceof LeftOut)) throw error;
        report.leaveOut(error.message, key);
      }
    });
    await Promise.all(copying);
  } while (cursor !== '0');
}
