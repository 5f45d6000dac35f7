// When a job is due. Times are milliseconds since 1970.
import { type CronTimes, cronTimes } from './cron.ts';

export interface Schedule extends CronTimes {
  /** `every 60000 ms`, `30 2 * * * Europe/Berlin`, or several of these joined by ` and `. */
  readonly text: string;
}

/** A due time, and what the zone's clocks show then, by the data of the member that chose it. */
export interface Due {
  readonly time: number;
  readonly reading: number;
}

export const EVERY_MS = { min: 1000, max: 366 * 86_400_000 } as const;
const AND = ' and ';
const CACHED_MAX = 20_000;
/** Enough for a hundred usual schedules. A key has room for so many that a step takes seconds. */
const STORED_LENGTH_MAX = 4096;

const cache = new Map<string, Schedule>();
const same = (time: number): number => time;

function timesOf(text: string): CronTimes {
  if (text.includes(AND)) {
    const parts = text.split(AND).map(scheduleOf);
    return { next: (after) => Math.min(...parts.map(({ next }) => next(after))), readingAt: same };
  }
  const every = Number(/^every (\d+) ms$/.exec(text)?.[1]);
  if (every >= EVERY_MS.min && every <= EVERY_MS.max) {
    return { next: (after) => (Math.floor(after / every) + 1) * every, readingAt: same };
  }
  const space = text.lastIndexOf(' ');
  return cronTimes(text.slice(0, space), text.slice(space + 1));
}

/** Thousands of jobs with one schedule ask the same question, one after another. */
function remembering(answer: (time: number) => number): (time: number) => number {
  let [asked, last] = [Number.NaN, 0];
  return (time) => {
    if (time !== asked) [asked, last] = [time, answer(time)];
    return last;
  };
}

/** Throws a RangeError that names the mistake. */
export function scheduleOf(text: string): Schedule {
  let schedule = cache.get(text);
  if (schedule === undefined) {
    const { next, readingAt } = timesOf(text);
    schedule = { text, next: remembering(next), readingAt: remembering(readingAt) };
    if (cache.size >= CACHED_MAX) cache.clear();
    cache.set(text, schedule);
  }
  return schedule;
}

/** For the text in a record, which any client may have written. */
export function storedSchedule(text: string): Schedule | undefined {
  try {
    return text.length > STORED_LENGTH_MAX ? undefined : scheduleOf(text);
  } catch {
    return undefined;
  }
}

/** The schedule that is due whenever one of these is. */
export const unionOf = (schedules: readonly Schedule[]): Schedule =>
  scheduleOf([...new Set(schedules.map(({ text }) => text))].sort().join(AND));

export const dueAt = (schedule: Schedule, time: number): Due => ({
  time,
  reading: schedule.readingAt(time),
});

/**
 * The due time that follows another. Say that a leader with old zone data has run 02:30, and that
 * by this member's data the clocks then showed 01:30. The search begins at this member's 02:30, so
 * that the night has one run.
 */
export function dueAfter(schedule: Schedule, { time, reading }: Due): Due {
  const behindMs = Math.max(0, reading - schedule.readingAt(time));
  return dueAt(schedule, schedule.next(time + Math.min(behindMs, 86_400_000)));
}

/** The last due time from `first` to `now`, by bisection: an outage may have missed millions. */
export function latestDue(schedule: Schedule, first: Due, now: number): Due {
  const { next } = schedule;
  let [due, end] = [dueAfter(schedule, first).time, now];
  if (due > now) return first;
  while (next(due) <= end) {
    const middle = Math.floor((due + end) / 2);
    const later = next(middle);
    if (later <= end) due = later;
    else end = middle;
  }
  return dueAt(schedule, due);
}

/** The due times from `from` to `to`, ends included. */
export function* timesIn(
  { next }: Schedule,
  { from, to }: { readonly from: number; readonly to: number },
): Generator<number> {
  for (let time = next(from - 1); time <= to; time = next(time)) yield time;
}
