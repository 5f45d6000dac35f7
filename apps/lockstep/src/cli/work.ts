import { type Command, Option as Flag } from 'commander';
import type { ScheduleFlags } from '../commands/locks/schedule.ts';
import { addRunFlags, declareCrontab } from './crontab.ts';
import { addEtcdFlags, checkedName, commandWords } from './elect.ts';
import { durationOf } from './values.ts';

export function declareWork(program: Command): void {
  const schedule = addEtcdFlags(program.command('schedule <name> <command...>'))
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
lost, the command and its children get SIGTERM and then SIGKILL, and the run is repeated.
A signal to stop is passed on to the command. Its run is then repeated, whatever its exit code.`,
    )
    .passThroughOptions()
    .addOption(
      new Flag('--every <duration>', 'Run at each multiple of this since 1970. At least 1s.')
        .argParser(durationOf)
        .conflicts(['cron', 'timeZone']),
    )
    .option('--cron <line>', "[Second,] minute, hour, day, month and weekday: '30 2 * * *'.")
    .option('--time-zone <zone>', 'The zone of --cron, such as Europe/Berlin or UTC.')
    .action(async (name: string, command: string[], flags: ScheduleFlags) => {
      const words = commandWords(command, 'schedule');
      const { runScheduled } = await import('../commands/locks/schedule.ts');
      process.exit(await runScheduled(checkedName(name), words, flags));
    });
  addRunFlags(schedule, 'latest', 5);
  declareCrontab(program);
}
