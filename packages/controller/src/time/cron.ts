// The due times of a cron line. The library only matches readings of a wall clock, as if in UTC.
// Libraries disagree about summer time, so the zone is applied here.
import { Cron } from 'croner';

const DAY_MS = 86_400_000;
const MACROS: Readonly<Record<string, string>> = {
  '@hourly': '0 * * * *',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@weekly': '0 0 * * 0',
  '@monthly': '0 0 1 * *',
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
};

function field(names = ''): string {
  const value = `(\\d\\d?${names})`;
  const item = `((\\*|${value}-${value})(/[1-9]\\d?)?|${value})`;
  return `${item}(,${item})*`;
}
const MONTH = field('|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec');
const WEEKDAY = field('|sun|mon|tue|wed|thu|fri|sat');
const LINE = new RegExp(`^${field()} ${field()} ${field()} ${MONTH} ${WEEKDAY}$`);

/** Lower case with single spaces, and without a macro. */
export function plainLine(given: string): string {
  const line = given.trim().toLowerCase().split(/\s+/).join(' ');
  return MACROS[line] ?? line;
}

/** The first reading after `wall` that matches the line. */
function matcherOf(line: string): (wall: number) => number {
  const wrong = (why: string): RangeError => new RangeError(`cron ${JSON.stringify(line)} ${why}`);
  if (!LINE.test(line)) {
    throw wrong("must be minute, hour, day, month and weekday, as in '30 2 * * mon-fri'");
  }
  const [, , day, , weekday] = line.split(' ') as string[];
  if (day !== '*' && weekday !== '*' && `${day}${weekday}`.includes('*')) {
    throw wrong('has both a day and a weekday, so write them without *, as in 1-31/2');
  }
  let cron: Cron;
  try {
    cron = new Cron(line, { utcOffset: 0 });
  } catch (error) {
    throw wrong(`is out of range: ${(error as Error).message}`);
  }
  if (cron.nextRun(new Date(0)) === null) throw wrong('matches no date');
  return (wall) => cron.nextRun(new Date(wall))!.getTime();
}

/** By how much the zone's clocks are ahead of UTC at a time. */
function offsetsOf(timeZone: string): (time: number) => number {
  // Abbreviations such as IST and CST each stand for several zones.
  const isNamed = /^(UTC|\w+\/[\w/+-]+)$/.test(timeZone);
  const offsetAt = (time: number): number =>
    Temporal.Instant.fromEpochMilliseconds(time).toZonedDateTimeISO(timeZone).offsetNanoseconds /
    1e6;
  try {
    offsetAt(0);
    if (isNamed) return offsetAt;
  } catch {}
  throw new RangeError(
    `timeZone must be like 'Europe/Berlin' or 'UTC', not ${JSON.stringify(timeZone)}`,
  );
}

export interface CronTimes {
  /** The first due time after a time. */
  next(after: number): number;
  /** What the zone's clocks show at a time. For a line that is due in every hour, the time. */
  readingAt(time: number): number;
}

/**
 * In Berlin, `30 2 * * *` is due at 03:30 on the night that skips 02:30, and at the first 02:30 on
 * the night that has two. `30 * * * *` is due at both. Throws a RangeError that names the mistake.
 */
export function cronTimes(line: string, timeZone: string): CronTimes {
  const [matchAfter, offsetAt] = [matcherOf(line), offsetsOf(timeZone)];
  const isHourly = line.split(' ')[1] === '*';
  const offsetsNear = (time: number): number[] => [
    offsetAt(time - DAY_MS),
    offsetAt(time + DAY_MS),
  ];
  function timesOf(wall: number): number[] {
    const guesses = offsetsNear(wall).map((offset) => wall - offset);
    const real = guesses.filter((time) => time + offsetAt(time) === wall);
    if (real.length === 0) return guesses.slice(0, 1);
    return isHourly ? real : real.slice(0, 1);
  }
  function next(after: number): number {
    let best = Infinity;
    let wall = matchAfter(after + Math.min(...offsetsNear(after)));
    // Near a change of the clocks, a later reading can come at an earlier time.
    for (; wall - Math.max(...offsetsNear(wall)) < best; wall = matchAfter(wall)) {
      best = Math.min(best, ...timesOf(wall).filter((time) => time > after));
    }
    return best;
  }
  return { next, readingAt: (time) => (isHourly ? time : time + offsetAt(time)) };
}
