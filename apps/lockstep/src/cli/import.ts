import type { Command } from 'commander';
import type { RedisAddress } from '../client/redis-member.ts';
import { declareImportConsul } from './import-consul.ts';
import { declareImportZooKeeper } from './import-zookeeper.ts';
import { type OutputFlags, outputOption, passwordOption, redisOption } from './shared-flags.ts';
import { redisOf, wholeNumber } from './values.ts';

export function declareImport(program: Command): void {
  const importing = program.command('import').description('Copy data from another server.');

  importing
    .command('redis <host:port>')
    .description(
      'Copy the keys of a running Redis with their types and TTLs. Existing keys are kept, so ' +
        'the import can be repeated. ACL users, functions and settings are not copied.',
    )
    .addOption(redisOption())
    .addOption(passwordOption())
    .option('--source-user <name>', 'User name at the source.')
    .option('--source-password <text>', 'Password at the source. [REDISCLI_AUTH]')
    .option('--db <n>', 'Copy only this database. Defaults to all.', wholeNumber(0, 15))
    .option('--match <pattern>', "Copy only keys that match a pattern such as 'lock:*'.")
    .option('--replace', 'Overwrite existing keys.')
    .addOption(outputOption())
    .action(async (source: string, flags: ImportFlags) => {
      const { importRedis } = await import('../commands/import-redis.ts');
      const { redis, password, sourceUser, sourcePassword, db, match, replace } = flags;
      process.exitCode = await importRedis({
        source: redisOf(source),
        sourceUser: sourceUser ?? '',
        sourcePassword: sourcePassword ?? process.env.REDISCLI_AUTH ?? '',
        addresses: redis,
        password: password ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
        database: db,
        match,
        replace: replace === true,
        json: flags.json,
      });
    });

  declareImportZooKeeper(importing);
  declareImportConsul(importing);
}

interface ImportFlags extends OutputFlags {
  readonly redis: RedisAddress[];
  readonly password?: string;
  readonly sourceUser?: string;
  readonly sourcePassword?: string;
  readonly db?: number;
  readonly match?: string;
  readonly replace?: true;
}
