import { type ByteString, toByteString, utf8Bytes } from '@lockstep/model';
import { memberSecurity } from '../client/admin-client.ts';
import { openAny, type RedisAddress } from '../client/redis-member.ts';
import { RespClient } from '../client/resp-client.ts';
import { formatAddress } from '../settings/option-value.ts';
import { ImportReport } from './import-report.ts';
import { copyKey, LeftOut } from './redis-key-copy.ts';

export interface ImportOptions {
  /** The Redis that is read. */
  readonly source: RedisAddress;
  readonly sourceUser: string;
  readonly sourcePassword: string;
  /** Redis doors of the cluster; the first that answers is used. */
  readonly addresses: readonly RedisAddress[];
  readonly password: string;
  /** Left out: every database that has keys. */
  readonly database?: number | undefined;
  /** Left out: all keys. */
  readonly match?: string | undefined;
  /** Overwrites keys that are here already. */
  readonly replace: boolean;
}

const EXIT_LEFT_OUT = 1;
/** Databases of Lockstep. */
const DATABASES = 16;
/** Keys that are on their way at a time. */
const KEYS_PER_PAGE = '500';

/**
 * Copies the keys of a running Redis with their types and the time they have left. What is here
 * already stays, so that it can be run again and goes on where it was stopped. Returns the exit
 * code: 1 when keys were left out.
 */
export async function importRedis(options: ImportOptions): Promise<number> {
  const source = await openSource(options);
  const target = await openAny(options.addresses, 'latin1').catch((error: Error) => {
    source.close();
    throw error;
  });
  const report = new ImportReport();
  try {
    if (options.password !== '') await target.call('AUTH', bytesOf(options.password));
    const counts = await countKeys(source);
    const wanted = [...counts].filter(([db]) => (options.database ?? db) === db);
    report.expect(wanted.reduce((sum, [, keys]) => sum + keys, 0));
    for (const [db, keys] of wanted) {
      if (db >= DATABASES)
        report.leaveOut(`of database ${db}; Lockstep has 0 to 15`, undefined, keys);
      else await importDatabase(source, target, db, options, report);
    }
  } catch (error) {
    report.stop();
    const again = 'run the same command again: it resumes where it stopped';
    throw new Error(`${(error as Error).message}; ${again}`, { cause: error });
  } finally {
    source.close();
    target.close();
  }
  return report.print() ? 0 : EXIT_LEFT_OUT;
}

async function openSource(options: ImportOptions): Promise<RespClient> {
  const { source: address, sourceUser, sourcePassword } = options;
  const place = formatAddress(address);
  const security = address.secure ? memberSecurity() : undefined;
  const source = await RespClient.open(address, security, 'latin1').catch((error: Error) => {
    throw new Error(`no Redis answers at ${place}: ${error.message}`);
  });
  try {
    const user = sourceUser === '' ? [] : [bytesOf(sourceUser)];
    if (sourcePassword !== '') await source.call('AUTH', ...user, bytesOf(sourcePassword));
    await source.call('PING');
    return source;
  } catch (error) {
    source.close();
    const { message } = error as Error;
    const hint = message.startsWith('NOAUTH') ? '; give one with --source-password' : '';
    throw new Error(`${place}: ${message}${hint}`);
  }
}

const bytesOf = (text: string): ByteString => toByteString(utf8Bytes(text));

/** Keys by database, as `INFO keyspace` has them: `db0:keys=5,expires=1,…`. */
async function countKeys(source: RespClient): Promise<Map<number, number>> {
  const text = String(await source.call('INFO', 'keyspace'));
  const rows = [...text.matchAll(/^db(\d+):keys=(\d+)/gm)];
  return new Map(rows.map(([, db, keys]) => [Number(db), Number(keys)]));
}

async function importDatabase(
  source: RespClient,
  target: RespClient,
  db: number,
  options: ImportOptions,
  report: ImportReport,
): Promise<void> {
  for (const client of [source, target]) await client.call('SELECT', String(db));
  const match = options.match === undefined ? [] : ['MATCH', bytesOf(options.match)];
  let cursor = '0';
  do {
    const reply = await source.call('SCAN', cursor, ...match, 'COUNT', KEYS_PER_PAGE);
    const [next, found] = reply as [string, ByteString[]];
    cursor = next;
    // SCAN may name a key twice.
    const copying = [...new Set(found)].map(async (key) => {
      try {
        report.count(await copyKey(source, target, key, options.replace));
      } catch (error) {
        if (!(error instanceof LeftOut)) throw error;
        report.leaveOut(error.message, key);
      }
    });
    await Promise.all(copying);
  } while (cursor !== '0');
}
