import { type Command, Option as Flag } from 'commander';
import type { CrontabFlags } from '../commands/locks/crontab/crontab.ts';
import { addEtcdFlags, timeToLive } from './elect.ts';
import { outputOption } from './shared-flags.ts';
import { durationOf, wholeNumber } from './values.ts';

/** The flags that `schedule` and `crontab` share, with the defaults in which they differ. */
export function addRunFlags(command: Command, missed: string, attempts: number): Command {
  return command
    .addOption(
      new Flag('--missed <which>', 'The times to run after an outage.')
        .choices(['latest', 'all', 'none'])
        .default(missed),
    )
    .option('--attempts <n>', 'How often a run may fail.', wholeNumber(1, 1e6), attempts)
    .option(
      '--backoff <duration>',
      'The pause after a failure, which doubles. Default: 5s.',
      durationOf,
    )
    .option(
      '--time-limit <duration>',
      'After this, an attempt has failed. It gets SIGTERM, and SIGKILL 10 s later.',
      durationOf,
    )
    .option(
      '--keep-output',
      "Also keep the last 4 KiB of output in the job's history. Mind secrets in it.",
    )
    .addOption(
      new Flag('--ttl <duration>', 'How long a dead machine blocks a run: 1s to 24h.')
        .argParser(timeToLive)
        .default(10_000, '10s'),
    );
}

export function declareCrontab(program: Command): void {
  const crontab = addEtcdFlags(program.command('crontab <file>'))
    .summary('Run each line of a crontab on one of all machines.')
    .description(
      'Run each line of a crontab at its due times, on one of all machines that run this with ' +
        'the same file and prefix. Keep it running, for example as a service.',
    )
    .addHelpText(
      'after',
      `
A comment directly above a line names its job, and can override three flags:
  # lockstep: name=report time-limit=1h attempts=3 missed=latest

SIGHUP reads the file again. SIGTERM lets running commands finish. A second one ends them, and their
runs are repeated.`,
    )
    .option('--prefix <text>', "Begins each job's name, as in shop/. Only --dry-run needs none.")
    .option('--time-zone <zone>', 'The zone of lines without a CRON_TZ, such as Europe/Berlin.')
    .option('--system', 'Each line names a user. Default: for /etc/crontab and /etc/cron.d.')
    .option('--no-system', "No line names a user, even if a command has a user's name.")
    .option('--inherit-env', "Give this process's variables to the lines that run as its user.")
    .option('--dry-run', "Print each line's name and next times, and run nothing.")
    .addOption(outputOption())
    .action(async (file: string, flags: CrontabFlags) => {
      const { runCrontab } = await import('../commands/locks/crontab/crontab.ts');
      process.exit(await runCrontab(file, flags));
    });
  addRunFlags(crontab, 'none', 1);
}
