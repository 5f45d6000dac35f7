import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag, InvalidArgumentError } from 'commander';
import type { RedisAddress } from '../client/redis-member.ts';
import {
  type AdminFlags,
  adminOption,
  outputOption,
  passwordOption,
  redisOption,
} from './shared-flags.ts';
import { durationOf, wholeNumber } from './values.ts';

const OPTIONS_FIRST = 'options come before the name: lockstep lock [options] NAME -- COMMAND';

export function declareLocks(program: Command): void {
  program
    .command('lock <name> [command...]')
    .description(
      'Run a command under a lock, with the fencing token in LOCKSTEP_TOKEN. ' +
        'Without a command, hold the lock until Ctrl-C. Options come before the name.',
    )
    .addHelpText(
      'after',
      `
If the lock cannot be renewed, the command and its children get SIGTERM and then SIGKILL before the
lease can have ended. The exit code is the command's, or 128 + its signal, or 75 when --wait ran
out, or 76 when the lock was lost.`,
    )
    .passThroughOptions()
    .addOption(redisOption())
    .addOption(passwordOption())
    .addOption(
      new Flag(
        '--ttl <duration>',
        'Lease duration: the lock expires this long after its last renewal. At least 100ms.',
      )
        .argParser(timeToLive)
        .default(10_000, '10s'),
    )
    .addOption(
      new Flag('--wait <duration>', 'Maximum time to wait for the lock. 0 means no limit.')
        .argParser(durationOf)
        .default(0),
    )
    .option('--db <n>', 'Redis database number.', wholeNumber(0, 15), 0)
    .action(
      async (
        name: string,
        command: string[],
        flags: {
          redis: RedisAddress[];
          password?: string;
          ttl: number;
          wait: number;
          db: number;
        },
      ) => {
        // The separator is ours, whether or not it was needed.
        const words = command[0] === '--' ? command.slice(1) : command;
        if (words === command && command[0]?.startsWith('-')) {
          throw new LockstepError('INVALID_OPTION', 'lock', `'${command[0]}'`, OPTIONS_FIRST);
        }
        const { runLocked } = await import('../commands/lock.ts');
        const code = await runLocked(name, words, {
          addresses: flags.redis,
          password: flags.password ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
          ttlMs: flags.ttl,
          waitMs: flags.wait,
          database: flags.db,
        });
        // Timers of a lease that has ended would keep the process alive.
        process.exit(code);
      },
    );

  program
    .command('locks')
    .description('List the locks of all protocols with holder, token, remaining lease and waiters.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) => {
      const { printLocks } = await import('../commands/locks.ts');
      await printLocks(admin, json === true);
    });
}

function timeToLive(text: string): number {
  const ms = durationOf(text);
  if (ms >= 100) return ms;
  throw new InvalidArgumentError('accepts 100ms or more');
}
