// The pure parts of jobs and groups, against plain models.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { cronTimes } from '../src/work/cron.ts';
import { balanced, type Plan } from '../src/work/group-plan.ts';
import { latestDue } from '../src/work/schedule.ts';

const [MINUTE, DAY] = [60_000, 86_400_000];
const SEEDED = { seed: 1, numRuns: 200 };

/** A field's text, and the values that it stands for. */
function field(min: number, max: number) {
  const value = fc.integer({ min, max });
  const item = fc.tuple(value, value, fc.integer({ min: 1, max: 5 })).map(([a, b, step]) => {
    const [from, to] = [Math.min(a, b), Math.max(a, b)];
    const values = Array.from({ length: (to - from) / step + 1 }, (_, at) => from + at * step);
    return { text: from === to ? `${from}` : `${from}-${to}/${step}`, values };
  });
  const list = fc.array(item, { minLength: 1, maxLength: 2 }).map((items) => ({
    text: items.map(({ text }) => text).join(),
    has: (one: number) => items.some(({ values }) => values.includes(one)),
  }));
  return fc.oneof(fc.constant({ text: '*', has: (_: number) => true }), list);
}

it('finds the next time of a cron line as a search of the calendar does', async () => {
  const fields = fc.tuple(field(0, 59), field(0, 23), field(1, 29), field(1, 12), field(0, 7));
  const times = fc.integer({ min: Date.UTC(2023, 0), max: Date.UTC(2033, 0) });
  const property = fc.property(fields, times, (all, after) => {
    const [minute, hour, day, month, weekday] = all;
    function isDay(date: Date): boolean {
      const isWeekday = weekday.has(date.getUTCDay()) || weekday.has(date.getUTCDay() || 7);
      const both = [day.has(date.getUTCDate()), isWeekday];
      const isEither = day.text !== '*' && weekday.text !== '*';
      return (
        month.has(date.getUTCMonth() + 1) &&
        (isEither ? both.includes(true) : !both.includes(false))
      );
    }
    let time = (Math.floor(after / MINUTE) + 1) * MINUTE;
    for (let date = new Date(time); ; date = new Date(time)) {
      if (!isDay(date)) time = (Math.floor(time / DAY) + 1) * DAY;
      else if (hour.has(date.getUTCHours()) && minute.has(date.getUTCMinutes())) break;
      else time += MINUTE;
    }
    expect(cronTimes(all.map(({ text }) => text).join(' '), 'UTC')(after)).toBe(time);
  });
  await fc.assert(property, SEEDED);
});

it('finds the latest missed time, also when the clocks change', () => {
  const schedule = { text: '', next: cronTimes('10,40 1-3 * * *', 'Europe/Berlin') };
  for (const start of [Date.UTC(2025, 2, 29), Date.UTC(2025, 9, 25)]) {
    const first = schedule.next(start);
    for (let due = first, count = 0; count < 14; count++) {
      const next = schedule.next(due);
      expect([due, next - 1].map((now) => latestDue(schedule, first, now))).toEqual([due, due]);
      due = next;
    }
  }
});

it('keeps the shares even with the fewest moves', async () => {
  const groups = fc.array(fc.subarray([...'abcdefgh'], { minLength: 1 }), { maxLength: 8 });
  const property = fc.property(fc.integer({ min: 1, max: 40 }), groups, (count, changes) => {
    let before: Plan | undefined;
    for (const ids of changes) {
      const plan = balanced(before, count, ids);
      const shares = ids.map((id) => plan.shares[id]!);
      const sizes = shares.map(({ length }) => length);
      expect(shares.flat().sort((a, b) => a - b)).toEqual([...Array(count).keys()]);
      expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
      // Each instance can keep the smaller share, and a limited number of them one more.
      const had = ids.map((id) => before?.shares[id] ?? []);
      const small = Math.floor(count / ids.length);
      const keepable =
        had.reduce((sum, { length }) => sum + Math.min(length, small), 0) +
        Math.min(count % ids.length, had.filter(({ length }) => length > small).length);
      const kept = shares.flatMap((share, at) => share.filter((one) => had[at]!.includes(one)));
      expect(kept).toHaveLength(keepable);
      before = plan;
    }
  });
  await fc.assert(property, SEEDED);
});
