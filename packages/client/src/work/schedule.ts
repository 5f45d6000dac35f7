// When a job is due. Times are milliseconds since 1970.
import { inspect } from 'node:util';
import type { JobOptions } from '../api.ts';
import { checkText } from '../arguments.ts';
import { cronTimes, plainLine } from './cron.ts';
import { isWhole } from './host.ts';

const EVERY_MS_MAX = 366 * 86_400_000;

export interface Schedule {
  /** Equal schedules have the same text in every client. */
  readonly text: string;
  /** The first due time after a time. */
  next(after: number): number;
}

export function scheduleOf({ every, cron, timeZone }: JobOptions): Schedule {
  if (every === undefined && cron !== undefined && timeZone !== undefined) {
    const line = plainLine(checkText('cron', cron));
    return { text: `${line} ${timeZone}`, next: cronTimes(line, checkText('timeZone', timeZone)) };
  }
  if (every === undefined || cron !== undefined || timeZone !== undefined) {
    throw new TypeError("Give either every, or cron with a timeZone such as 'Europe/Berlin'");
  }
  if (!isWhole(every) || every < 1000 || every > EVERY_MS_MAX) {
    throw new RangeError(
      `every must be whole milliseconds, 1 s to 366 days, not ${inspect(every)}`,
    );
  }
  return { text: `every ${every} ms`, next: (after) => (Math.floor(after / every) + 1) * every };
}

/** The last due time from `first` to `now`, by bisection: an outage may have missed millions. */
export function latestDue({ next }: Schedule, first: number, now: number): number {
  let [due, end] = [first, now];
  while (next(due) <= end) {
    const middle = Math.floor((due + end) / 2);
    const later = next(middle);
    if (later <= end) due = later;
    else end = middle;
  }
  return due;
}
