import { LockstepError, printable } from '@lockstep/model';
import { EXIT_CODES } from '../../exit-code.ts';
import { catchSignals, isStopSignal } from './job/job.ts';
import { type RunFlags, ScheduledCommand, type Terms, withScheduler } from './scheduled-command.ts';

export type ScheduleFlags = RunFlags & Pick<Terms, 'every' | 'cron'>;

const say = (text: string): void => console.error(`lockstep schedule: ${printable(text)}`);

/** Runs the command at its due times until a signal comes. Returns the exit code. */
export async function runScheduled(
  name: string,
  command: readonly string[],
  flags: ScheduleFlags,
): Promise<number> {
  const { every, cron, timeZone, missed, attempts, backoff, timeLimit } = flags;
  if (every === undefined && (cron === undefined || timeZone === undefined)) {
    const why = 'give --every, or --cron with a --time-zone such as Europe/Berlin';
    throw new LockstepError('INVALID_OPTION', 'the schedule', 'none', why);
  }
  const terms = { every, cron, timeZone, missed, attempts, backoff, timeLimit };
  try {
    await withScheduler(flags, say, (scheduler) => {
      const scheduled = new ScheduledCommand(scheduler, name, terms, () => ({ command }));
      catchSignals(say, (signal) => {
        if (isStopSignal(signal)) scheduled.interrupt((job) => job.forward(signal));
        else scheduled.forward(signal);
      });
      return scheduled.ended;
    });
    return EXIT_CODES.success.code;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new LockstepError('INVALID_OPTION', 'the schedule', `of '${name}'`, error.message);
  }
}
