import { LockstepError, printable } from '@lockstep/model';
import { EXIT_CODES } from '../../../exit-code.ts';
import { catchSignals, isStopSignal } from '../job/job.ts';
import { flushOutput, withScheduler } from '../scheduled-command.ts';
import { type Line, type ReadFlags, readCrontab } from './read.ts';
import { RunningCrontab } from './running.ts';

export interface CrontabFlags extends ReadFlags {
  readonly json?: true;
}

const say = (text: string): void => console.error(`lockstep crontab: ${printable(text)}`);

/** Prints what is wrong with the file. Returns undefined if it must not be used. */
function linesOf(file: string, flags: CrontabFlags, lookUpMs?: number): Line[] | undefined {
  const { lines, errors, warnings } = readCrontab(file, flags, lookUpMs);
  for (const warning of warnings) say(`warning: ${warning}`);
  for (const error of errors) say(error);
  return errors.length === 0 ? lines : undefined;
}

function follow(running: RunningCrontab, lines: readonly Line[], file: string): void {
  running.follow(lines);
  say(`${lines.length} ${lines.length === 1 ? 'job' : 'jobs'} from ${file}`);
}

function reload(running: RunningCrontab, file: string, flags: CrontabFlags): void {
  let lines: Line[] | undefined;
  try {
    // The look-up of users blocks the renewals.
    lines = linesOf(file, flags, Math.ceil(flags.ttl / 4));
  } catch (error) {
    say((error as Error).message);
  }
  if (lines) follow(running, lines, file);
  else say(`${file} was not reloaded, and its former lines go on`);
}

/** Runs the file's lines until a signal comes. Returns the exit code. */
export async function runCrontab(file: string, flags: CrontabFlags): Promise<number> {
  if (flags.prefix === undefined && !flags.dryRun) {
    const why =
      'give one for this crontab, such as shop/, and the same on every machine. ' +
      "Or two services with an equal line would share a job. A tenant's begins with its own";
    throw new LockstepError('INVALID_OPTION', '--prefix', 'none', why);
  }
  const lines = linesOf(file, flags);
  if (lines === undefined || flags.dryRun) {
    if (lines) (await import('./dry-run.ts')).printDryRun(lines, flags.json === true);
    await flushOutput();
    return EXIT_CODES[lines ? 'success' : 'usage'].code;
  }
  return withScheduler(flags, say, (scheduler) => {
    const running = new RunningCrontab(scheduler);
    catchSignals(say, (signal) => {
      if (signal !== 'SIGHUP' && isStopSignal(signal)) running.stop();
      if (signal === 'SIGHUP' && !running.isStopping) reload(running, file, flags);
    });
    follow(running, lines, file);
    return running.ended;
  });
}
