// The grammar of a cron line. Five fields mean what they mean to cronie. A line with seconds comes
// from Spring or Quartz, and is refused where those two would read it differently.
import { type Days, daysOf } from './cron-days.ts';
import { HOUR, MINUTE, MONTH, quoted, refuse, SECOND, valuesOf } from './cron-fields.ts';

export interface CronLine {
  readonly seconds: readonly number[];
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  readonly months: readonly number[];
  readonly days: Days;
  /** Whether it is due in both of the hours that repeat when the clocks go back. */
  readonly isHourly: boolean;
}

/** A line that lists every value of every field has about 600. */
const LENGTH_MAX = 1000;
const MACROS = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);
const MONTH_LENGTHS = [[31], [28, 29], [31], [30], [31], [30], [31], [31], [30], [31], [30], [31]];
const FIRST_WEEKDAYS = [0, 1, 2, 3, 4, 5, 6];

/** Lower case with single spaces, and without a macro. */
export function plainLine(given: string): string {
  if (given.length > LENGTH_MAX) return given;
  const line = given.trim().toLowerCase().split(/\s+/).join(' ');
  return MACROS.get(line) ?? line;
}

function checkSpringAndQuartz(day: string, weekday: string, year: string | undefined): void {
  if (year !== undefined && year !== '*') {
    refuse('has a year. A job has no last time, so write * or leave the year out');
  }
  if (weekday === '*' || weekday === '?') return;
  if (day !== '*' && day !== '?') {
    refuse(
      'has both a day and a weekday. Spring needs both to match, and cron only one. ' +
        'For the first Monday, write ? and mon#1. For either day, leave out the seconds',
    );
  }
  // Quartz demands a `?`, so a line of six fields without one is Spring's.
  const mayBeQuartz = day === '?' || year !== undefined;
  if (mayBeQuartz && /(^|[,-])\d/.test(weekday)) {
    refuse(
      'has a number as the weekday. Sunday is 1 in Quartz, and 0 or 7 in Spring. ' +
        'Write names, as in mon-fri, friL or fri#3',
    );
  }
  if (/\/|(^|,)(sun|0+|0*7)-sun|(^|,)0*7-/.test(weekday)) {
    refuse('has weekdays that Spring, Quartz and cron count differently. List them, as in mon,wed');
  }
}

function fieldsOf(line: string): string[] {
  if (line.length > LENGTH_MAX) refuse(`is longer than ${LENGTH_MAX} characters`);
  if (line.startsWith('@')) refuse(`must be one of ${[...MACROS.keys()].join(', ')}, or fields`);
  const fields = line.split(' ');
  if (fields.length === 5) return ['0', ...fields];
  if (fields.length !== 6 && fields.length !== 7) {
    refuse(
      "must be minute, hour, day, month and weekday, as in '30 2 * * mon-fri'. " +
        'Seconds may come first',
    );
  }
  return fields;
}

function parse(line: string): CronLine {
  const fields = fieldsOf(line);
  const [second = '', minute = '', hour = '', day = '', month = '', weekday = '', year] = fields;
  const any = (text: string): string => (text === '?' ? '*' : text);
  const [seconds, minutes] = [valuesOf(SECOND, second), valuesOf(MINUTE, minute)];
  const [hours, months] = [valuesOf(HOUR, hour), valuesOf(MONTH, month)];
  if (line.split(' ').length > 5) checkSpringAndQuartz(day, weekday, year);
  const days = daysOf(any(day), any(weekday));
  // Each month begins with each weekday at least once in 40 years, so a search for a date ends.
  const lengths = months.flatMap((one) => MONTH_LENGTHS[one - 1]!);
  if (!lengths.some((length) => FIRST_WEEKDAYS.some((first) => days(length, first) !== 0))) {
    refuse('matches no date. For the last day of a month, write L');
  }
  const isHourly = hours.length === 24 && (/^(\*|0\/)/.test(hour) || minute.startsWith('*'));
  return { seconds, minutes, hours, months, days, isHourly };
}

/** Takes a `plainLine`. Throws a RangeError that names the mistake. */
export function cronLineOf(line: string): CronLine {
  try {
    return parse(line);
  } catch (error) {
    throw new RangeError(`cron ${quoted(line)} ${(error as RangeError).message}`);
  }
}
