// The due times of a cron line in a zone. A *reading* is what a wall clock shows, as if in UTC.
import { type CronLine, cronLineOf } from './cron-line.ts';
import { zoneOf } from './zone.ts';

const DAY_MS = 86_400_000;
/** The readings of a zone differ from UTC, and from each other, by less than this. */
const SHIFT_MS_MAX = 3 * DAY_MS;
/** Any client can write a record, with times at which `Date` and `Temporal` fail. */
const TIME_MAX = 8e15;

export interface CronTimes {
  /** The first due time after a time. */
  next(after: number): number;
  /** What the zone's clocks show at a time. For a line that is due in every hour, the time. */
  readingAt(time: number): number;
}

/** The first second of a day, from `from` on, that matches. */
function secondFrom({ hours, minutes, seconds }: CronLine, from: number): number | undefined {
  for (const hour of hours) {
    if (hour * 3600 + 3599 < from) continue;
    for (const minute of minutes) {
      const start = hour * 3600 + minute * 60;
      const second = start + 59 < from ? undefined : seconds.find((one) => start + one >= from);
      if (second !== undefined) return start + second;
    }
  }
  return undefined;
}

/** The first midnight, from `midnight` on, of a day that matches. */
function dayFrom({ months, days }: CronLine, midnight: number): number {
  const date = new Date(midnight);
  for (let year = date.getUTCFullYear(); ; year++) {
    for (const month of months) {
      const end = Date.UTC(year, month);
      if (end <= midnight) continue;
      const start = Date.UTC(year, month - 1);
      const past = Math.max(0, (midnight - start) / DAY_MS);
      const left = days((end - start) / DAY_MS, new Date(start).getUTCDay()) >>> past;
      if (left !== 0) return start + (past + 31 - Math.clz32(left & -left)) * DAY_MS;
    }
  }
}

function readingAfter(line: CronLine, reading: number): number {
  const midnight = Math.floor(reading / DAY_MS) * DAY_MS;
  const second = secondFrom(line, Math.floor((reading - midnight) / 1000) + 1);
  const day = dayFrom(line, second === undefined ? midnight + DAY_MS : midnight);
  return day + 1000 * (day === midnight ? second! : secondFrom(line, 0)!);
}

/**
 * In Berlin, `30 2 * * *` is due at 03:30 on the night that skips 02:30, and at the first 02:30 on
 * the night that has two. `30 * * * *` is due at both. So each period between two changes of the
 * clocks is searched with its own offset: winter's offset lasts an hour into summer, and its first
 * hour counts only for an hourly line. Throws a RangeError that names the mistake.
 */
export function cronTimes(text: string, timeZone: string): CronTimes {
  const [line, periodAt] = [cronLineOf(text), zoneOf(timeZone)];
  const { isHourly } = line;
  const isOnCalendar = (time: number): boolean => time > -DAY_MS && time < TIME_MAX;
  function next(after: number): number {
    if (!isOnCalendar(after)) return after + DAY_MS;
    let best = Infinity;
    for (let at = after - DAY_MS; at < best;) {
      const { start, end, offset, repeatedMs, skippedMs } = periodAt(at);
      const from = Math.max(after, start + (isHourly ? 0 : repeatedMs) - 1);
      const time = readingAfter(line, from + offset) - offset;
      if (time < end + skippedMs) best = Math.min(best, time);
      // The periods before a distant match have none.
      at = end - from > SHIFT_MS_MAX ? Math.max(end, time - SHIFT_MS_MAX) : end;
    }
    return best;
  }
  const readingAt = (time: number): number =>
    isHourly || !isOnCalendar(time) ? time : time + periodAt(time).offset;
  return { next, readingAt };
}
