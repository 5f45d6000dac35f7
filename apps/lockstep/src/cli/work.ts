import { type Command, Option as Flag } from 'commander';
import type { ScheduleFlags } from '../commands/locks/schedule.ts';
import { addEtcdFlags, checkedName, commandWords, timeToLive } from './elect.ts';
import { durationOf, wholeNumber } from './values.ts';

export function declareWork(program: Command): void {
  addEtcdFlags(program.command('schedule <name> <command...>'))
    .summary('Run a command on a schedule, on one of all machines.')
    .description(
      'Run a command at each due time, on one of all machines that run this with the same name. ' +
        'Keep it running, for example as a service. Options come before the name.',
    )
    .addHelpText(
      'after',
      `
The command gets the due time in LOCKSTEP_DUE, as in 2030-01-31T02:30:00.000Z, and also
LOCKSTEP_ATTEMPT and LOCKSTEP_TOKEN. A run is finished when the command exits with 0. If the lock is
lost, the command and its children get SIGTERM and then SIGKILL, and the run is repeated.`,
    )
    .passThroughOptions()
    .addOption(
      new Flag('--every <duration>', 'Run at each multiple of this since 1970. At least 1s.')
        .argParser(durationOf)
        .conflicts(['cron', 'timeZone']),
    )
    .option('--cron <line>', "Minute, hour, day, month and weekday, as in '30 2 * * *'.")
    .option('--time-zone <zone>', 'The zone of --cron, such as Europe/Berlin or UTC.')
    .addOption(
      new Flag('--missed <which>', 'The times to run after an outage.')
        .choices(['latest', 'all', 'none'])
        .default('latest'),
    )
    .option('--attempts <n>', 'How often a run may fail. Default: 5.', wholeNumber(1, 1e6))
    .option(
      '--backoff <duration>',
      'The pause after a failure, which doubles. Default: 5s.',
      durationOf,
    )
    .addOption(
      new Flag('--ttl <duration>', 'How long a dead machine blocks a run: 1s to 24h.')
        .argParser(timeToLive)
        .default(10_000, '10s'),
    )
    .action(async (name: string, command: string[], flags: ScheduleFlags) => {
      const words = commandWords(command, 'schedule');
      const { runScheduled } = await import('../commands/locks/schedule.ts');
      process.exit(await runScheduled(checkedName(name), words, flags));
    });
}
