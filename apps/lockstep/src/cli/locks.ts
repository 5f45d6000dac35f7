import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag, InvalidArgumentError } from 'commander';
import type { LockFlags } from '../commands/locks/lock.ts';
import { BOTH_LOCKS, checkedName, endpointsOption, isEtcdTtl, sourcesOf } from './elect.ts';
import { withNames } from './names.ts';
import { repeatable } from './repeated-flags.ts';
import {
  type AdminFlags,
  adminOption,
  outputOption,
  passwordOption,
  protocolOption,
  reasonOption,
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
out, or 76 when the lock was lost.

${BOTH_LOCKS}
With --endpoints alone, --ttl is 1s to 24h, and --user and --password name an etcd user.
A tenant logs in with --secret-file or LOCKSTEP_SECRET, and begins the name with TENANT/.`,
    )
    .passThroughOptions()
    .addOption(endpointsOption())
    .addOption(redisOption())
    .option('--user <name>', 'Redis ACL user. Defaults to the default user.')
    .addOption(passwordOption())
    .option('--etcd-user <name>', 'etcd user, whose password is in LOCKSTEP_ETCD_PASSWORD.')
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
    .addOption(
      new Flag('--db <n>', 'Redis database number. Any but 0 takes only the Redis lock.')
        .argParser(wholeNumber(0, 15))
        .default(0)
        .conflicts('endpoints'),
    )
    .action(async (name: string, command: string[], flags: LockFlags, self: Command) => {
      // A leading `--` is our separator, not part of the command.
      const words = command[0] === '--' ? command.slice(1) : command;
      if (words === command && command[0]?.startsWith('-')) {
        throw new LockstepError('INVALID_OPTION', 'lock', `'${command[0]}'`, OPTIONS_FIRST);
      }
      const sources = sourcesOf(self);
      if (sources.endpoints === 'cli' && !isEtcdTtl(flags.ttl)) {
        const why = 'with --endpoints it accepts 1s to 24h';
        throw new LockstepError('INVALID_OPTION', '--ttl', `${flags.ttl}ms`, why);
      }
      const { runLocked } = await import('../commands/locks/lock.ts');
      // Timers of a lease that has ended would keep the process alive.
      process.exit(await runLocked(checkedName(name), words, { ...flags, sources }));
    });

  withNames(program.command('locks [prefix]'))
    .description('List the locks of all protocols with holder, token, remaining lease and waiters.')
    .addOption(adminOption())
    .option('--all', 'Also list plain keys that merely have a TTL. JSON always lists them.')
    .option('-w, --watch', 'Refresh the list every second until Ctrl-C.')
    .addOption(outputOption())
    .action(
      async (prefix: string | undefined, flags: AdminFlags & { all?: true; watch?: true }) => {
        const { printLocks, watchLocks } = await import('../commands/locks/locks.ts');
        const show = flags.watch ? watchLocks : printLocks;
        await show(flags.admin, flags.json === true, { prefix, all: flags.all });
      },
    );

  withNames(program.command('inspect <name>'), { argument: 'lock' })
    .description('Show the holders, the queue and the recent history of a lock.')
    .addOption(adminOption())
    .addOption(repeatable(protocolOption('Protocol of the lock. Defaults to all.')))
    .addOption(outputOption())
    .action(async (name: string, { admin, protocol, json }: FilterFlags) => {
      const { inspectLock } = await import('../commands/locks/inspect.ts');
      await inspectLock(admin, name, protocol, json === true);
    });

  withNames(program.command('unlock <name>'), { argument: 'lock' })
    .description('Take a lock from its holder. The first waiter gets it with a higher token.')
    .addOption(adminOption())
    .option(
      '--token <n>',
      'Release the lock only if this token holds it.',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(new Flag('--force', 'Release the lock from any holder.').conflicts('token'))
    .addOption(protocolOption('Protocol of the lock, if several have one with this name.'))
    .addOption(reasonOption())
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nThe holder may still be running. Only a fenced resource refuses its later writes.',
    )
    .action(async (name: string, flags: ProtocolFlags & { token?: number; force?: true }) => {
      const { unlock } = await import('../commands/locks/unlock.ts');
      const { admin, json, ...request } = flags;
      await unlock(admin, { ...request, name }, json === true);
    });

  program
    .command('leases')
    .description('List the leases and sessions of all protocols with their remaining time.')
    .addOption(adminOption())
    .addOption(repeatable(protocolOption('List only this protocol.')))
    .addOption(outputOption())
    .action(async ({ admin, protocol, json }: FilterFlags) => {
      const { printLeases } = await import('../commands/locks/leases.ts');
      await printLeases(admin, protocol, json === true);
    });
}

interface FilterFlags extends AdminFlags {
  readonly protocol?: readonly string[];
}

interface ProtocolFlags extends AdminFlags {
  readonly protocol?: string;
}

function timeToLive(text: string): number {
  const ms = durationOf(text);
  if (ms >= 100) return ms;
  throw new InvalidArgumentError('accepts 100ms or more');
}
