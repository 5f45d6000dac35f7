import { Cron } from 'croner';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { jobTermsOf, mistakeIn } from '../src/formats/offers.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const bytesOf = (offer: object) => Buffer.from(JSON.stringify(offer));
const scheduleOf = (cron: string, timeZone = 'UTC') =>
  jobTermsOf(bytesOf({ cron, timeZone })).schedule;
const mistakeOf = (cron: string, timeZone = 'UTC') => mistakeIn('job', bytesOf({ cron, timeZone }));

function timesAfter({ next }, after: number, count: number): number[] {
  return Array.from({ length: count }, () => (after = next(after)));
}

const shown = (cron: string, timeZone: string, from: string, count: number): string[] =>
  timesAfter(scheduleOf(cron, timeZone), Date.parse(`${from}Z`), count).map((time) =>
    new Date(time).toISOString(),
  );

describe('due times', () => {
  // The times are in UTC, and in 2025.
  it.each([
    ['30 2 * * *', 'Europe/Berlin', '03-29T00:00', '03-29T01:30 03-30T01:30 03-31T00:30'],
    ['30 2 * * *', 'Europe/Berlin', '03-30T01:10', '03-30T01:30 03-31T00:30'],
    ['30 2 * * *', 'Europe/Berlin', '10-25T00:00', '10-25T00:30 10-26T00:30 10-27T01:30'],
    ['15,45 2,3 * * *', 'Europe/Berlin', '03-30T00:00', '03-30T01:15 03-30T01:45 03-31T00:15'],
    ['*/30 * * * *', 'America/New_York', '11-02T05:00', '11-02T05:30 11-02T06:00 11-02T06:30'],
    ['*/30 * * * *', 'America/New_York', '11-02T06:30', '11-02T07:00'],
    ['0 */1 * * *', 'Europe/Berlin', '10-25T23:30', '10-26T00:00 10-26T01:00 10-26T02:00'],
    ['0 0 0/1 * * ?', 'Europe/Berlin', '10-25T23:30', '10-26T00:00 10-26T01:00 10-26T02:00'],
    ['0 0-23 * * *', 'Europe/Berlin', '10-25T23:30', '10-26T00:00 10-26T02:00'],
    ['30 1 * * *', 'UTC', '10-25T12:00', '10-26T01:30 10-27T01:30'],
    ['@daily', 'America/Santiago', '09-06T00:00', '09-06T04:00 09-07T04:00 09-08T03:00'],
    ['15 2 * * *', 'Australia/Lord_Howe', '10-04T00:00', '10-04T15:45 10-05T15:15'],
    [' 0  9 13 * FRI', 'Asia/Kathmandu', '01-09T00:00', '01-10T03:15 01-13T03:15 01-17T03:15'],
    ['5/20 * * * *', 'UTC', '01-01T00:00', '01-01T00:05 01-01T00:25 01-01T00:45 01-01T01:05'],
    ['*/35 * * * *', 'UTC', '01-01T00:00', '01-01T00:35 01-01T01:00 01-01T01:35'],
    ['*/60 */24 * * *', 'UTC', '01-01T00:00', '01-02T00:00 01-03T00:00'],
  ])('of %j in %s after %s', (cron, timeZone, from, times) => {
    const expected = times.split(' ').map((time) => `2025-${time}:00.000Z`);
    expect(shown(cron, timeZone, `2025-${from}`, expected.length)).toEqual(expected);
  });

  // 2025 begins on a Wednesday.
  it.each([
    ['0 0 * * 5-7', '01-03 01-04 01-05 01-10'],
    ['0 0 * * 5-0', '01-03 01-04 01-05 01-10'],
    ['0 0 * * sat-sun', '01-04 01-05 01-11'],
    ['0 0 * * 0,sat', '01-04 01-05 01-11'],
    ['0 0 * * 0-sun', '01-05 01-12'],
    ['0 0 * * sun-sun', '01-05 01-12'],
    ['0 0 * * 7-sun', '01-05 01-12'],
    ['0 0 * * sun-7', '01-02 01-03 01-04 01-05 01-06 01-07'],
    ['0 0 * * mon-sun/3', '01-02 01-05 01-06 01-09'],
    ['0 0 * * */2', '01-02 01-04 01-05 01-07'],
    ['0 0 31 jan-jun/2,aug *', '01-31 03-31 05-31 08-31'],
    ['0 0 1,31 * *', '01-31 02-01 03-01 03-31 04-01 05-01'],
    ['0 0 */15 * *', '01-16 01-31 02-01'],
    ['0 0 30 2 mon', '02-03 02-10'],
    ['0 0 */2 * mon', '01-13 01-27 02-03'],
    ['0 0 1-31/2 * mon', '01-03 01-05 01-06 01-07'],
    ['0 0 1-7 * */7', '01-05 02-02 03-02'],
    ['0 0 1,* * mon', '01-02 01-03'],
    ['0 0 ? * 1', '01-06 01-13'],
    ['0 0 L * *', '01-31 02-28 03-31 04-30'],
    ['0 0 * * 7#2', '01-12 02-09'],
    ['0 0 0 L-3 * ?', '01-28 02-25 03-28'],
    ['0 0 0 L-30 * ?', '03-01 05-01'],
    ['0 0 0 1,L * ?', '01-31 02-01 02-28'],
    ['0 0 0 LW 5,8,9 ?', '05-30 08-29 09-30'],
    ['0 0 0 15W 1,2,6 ?', '01-15 02-14 06-16'],
    ['0 0 0 1W 2,6 ?', '02-03 06-02'],
    ['0 0 0 ? * FRIL', '01-31 02-28 03-28'],
    ['0 0 0 ? * fri#3 *', '01-17 02-21'],
    ['0 0 0 ? * sat#4', '01-25 02-22 03-22 04-26'],
    ['0 0 0 ? * fri#5', '01-31 05-30'],
    ['0 0 0 ? * MON-FRI', '01-02 01-03 01-06'],
    ['0 0 0 * * 1-5', '01-02 01-03 01-06'],
    ['0 0 0 * * 5L', '01-31 02-28'],
  ])('of %j are %s', (cron, days) => {
    const expected = days.split(' ').map((day) => `2025-${day}T00:00:00.000Z`);
    expect(shown(cron, 'UTC', '2025-01-01T00:00', expected.length)).toEqual(expected);
  });

  it('have seconds', () => {
    const times = shown('5/20 * * * * *', 'UTC', '2025-01-01T00:00:05.001', 3);
    expect(times.map((time) => time.slice(14, 19))).toEqual(['00:25', '00:45', '01:05']);
  });

  it.each([
    ['0 12 29 2 *', ['2104', '2108']],
    ['0 12 29 2 */7', ['2128', '2156']],
    ['0 0 12 ? 2 sun#5', ['2128', '2156']],
  ])('of %j are found after many years', (cron, years) => {
    const expected = years.map((year) => `${year}-02-29T11:00:00.000Z`);
    expect(shown(cron, 'Europe/Berlin', '2097-01-01T00:00', 2)).toEqual(expected);
  });

  it.each([0, 32_503_680_000_000, 8e15 - 1, 8e15, 2 ** 53])('go on after %d', (after) => {
    const { next, readingAt } = scheduleOf('0 0 29 2 */7', 'Europe/Berlin');
    expect(next(after)).toBeGreaterThan(after);
    expect(readingAt(next(after))).toBeLessThan(Infinity);
  });

  it('of many lines need few look-ups of the zone, also when its clocks change', () => {
    const lookUps = vi.spyOn(Temporal.Instant, 'fromEpochMilliseconds');
    for (let line = 0; line < 600; line++) {
      const { next } = scheduleOf(
        `* ${line % 60}-59 ${Math.floor(line / 60)}-23 * * *`,
        'Asia/Beirut',
      );
      for (const time of ['03-29T21:59:59', '10-25T21:00:01']) next(Date.parse(`2025-${time}Z`));
    }
    expect(lookUps.mock.calls.length).toBeLessThan(50);
    lookUps.mockRestore();
  });
});

describe('a wrong schedule', () => {
  it.each([
    ['', /must be minute, hour/],
    ['* * * *', /must be minute, hour/],
    ['* * * * * * * *', /must be minute, hour/],
    ['constructor', /must be minute, hour/],
    ['@reboot', /must be one of @hourly/],
    ['60 * * * *', /minute must be 0 to 59, not 60/],
    ['0 24 * * *', /hour must be 0 to 23/],
    ['0 0 0 * *', /day must be 1 to 31/],
    ['0 * * * mon,tue *', /month must be 1 to 12, or jan to dec, not mon/],
    ['0 0 * * 8', /weekday must be 0 to 7/],
    ['0 0 * * monday', /or sun to sat, not monday/],
    ['0 0 0 ? * L', /weekday must be/],
    ['1-234/5678 * * * *', /out of range/],
    ['5-1 * * * *', /5-59,0-1/],
    ['0 0 0 ? * fri-mon', /fri-sat,sun-mon/],
    ['1,,2 * * * *', /Write it like/],
    ['0 0 30 2 *', /matches no date/],
    ['0 0 0 L-30 2 ?', /matches no date/],
    ['0 0 31 4,6 */2', /matches no date/],
    ['*/0 * * * *', /must be 1 to 60/],
    ['*/90 * * * *', /must be 1 to 60, not 90.*use every/],
    ['0 */25 * * *', /must be 1 to 24/],
    ['0 0 */32 * *', /must be 1 to 31/],
    ['0 0 1 */13 *', /must be 1 to 12/],
    ['0 0 * * */8', /must be 1 to 7/],
    ['0~30 * * * *', /random minute/],
    ['0 12 * * ? *', /seconds lead/],
    ['0 0 0 ? * fri#6', /after # must be 1 to 5/],
    ['0 0 0 31W * ?', /Write LW/],
    ['0 0 9 ? * 2-6', /Sunday is 1 in Quartz.*Write names/],
    ['0 0 9 ? * mon-6', /Sunday is 1 in Quartz/],
    ['0 0 9 ? * 6L', /Sunday is 1 in Quartz/],
    ['0 0 9 * * 6#3 *', /Sunday is 1 in Quartz/],
    ['0 0 9 * * */2', /List them/],
    ['0 0 9 * * sun-sun', /List them/],
    ['0 0 9 1-7 * mon', /Spring needs both.*mon#1/],
    ['0 0 9 * * ? 2030', /leave the year out/],
    [`${'1,'.repeat(500_000)}1 * * * *`, /^.{0,120} is longer than 1000 characters$/],
  ])('is refused with its cure: line %#', (cron, message) => {
    expect(mistakeOf(cron)).toMatch(message);
  });

  it.each([
    ...['Mars/Olympus', 'Local', 'CST', '+02:00', ''],
    ...['America/Argentina', '../x', '/etc/localtime', 'Europe/Berlin/x', 'a/\0'],
  ])('has the zone %j', (zone) => {
    expect(mistakeOf('@daily', zone)).toMatch(/timeZone must be like/);
  });

  it.each([
    [{}, /give either/],
    [{ every: 999 }, /every must be/],
    [{ every: 1000, cron: '0 3 * * *', timeZone: 'UTC' }, /give either/],
    [{ cron: '0 3 * * *' }, /give either/],
    [{ every: 1000, attempts: -1 }, /attempts must be/],
    [{ every: 1000, backoff: -1 }, /backoff must be/],
  ])('is %j', (offer, message) => {
    expect(mistakeIn('job', bytesOf(offer))).toMatch(message);
  });
});

describe('random lines', () => {
  const MONTHS = ' jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
  const WEEKDAYS = 'sun mon tue wed thu fri sat'.split(' ');
  const runs = { seed: 1, numRuns: 300 };

  /** A field's text, and the values that it stands for. */
  function field(min: number, max: number, names: string[] = []) {
    const value = fc.integer({ min, max });
    const step = fc.integer({ min: 1, max: max - min });
    const item = fc
      .tuple(value, value, step, fc.nat(3), fc.boolean())
      .map(([a, b, by, kind, isNamed]) => {
        const [low, high] = [Math.min(a, b), Math.max(a, b)];
        const [from, to] = [low, high].map((one) => (isNamed && names[one]) || one);
        const range = (first: number, last: number, gap: number) =>
          Array.from({ length: Math.floor((last - first) / gap) + 1 }, (_, n) => first + n * gap);
        return [
          { text: `${to}`, values: [high] },
          { text: `${from}-${to}`, values: range(low, high, 1) },
          { text: `${from}-${to}/${by}`, values: range(low, high, by) },
          { text: `*/${by}`, values: range(min, max, by) },
        ][kind]!;
      });
    const list = fc.array(item, { minLength: 1, maxLength: 2 }).map((items) => ({
      text: items.map(({ text }) => text).join(),
      has: (one: number) => items.some(({ values }) => values.includes(one)),
    }));
    return fc.oneof(list, list, fc.constant({ text: '*', has: (_: number) => true }));
  }
  const [minutes, hours, days] = [field(0, 59), field(0, 23), field(1, 31)];
  const fields = fc.tuple(minutes, hours, days, field(1, 12, MONTHS), field(0, 7, WEEKDAYS));
  const start = fc.integer({ min: 1.7e9, max: 1.9e9 }).map((second) => second * 1000 + 1);
  const lineOf = (all: { text: string }[]) => all.map(({ text }) => text).join(' ');

  it('match what a search by the rule of cronie finds', async () => {
    const property = fc.property(fields, start, (all, after) => {
      const [minute, hour, day, month, weekday] = all;
      const expected: number[] = [];
      for (let at = after - (after % DAY); at < after + 15_000 * DAY; at += DAY) {
        const date = new Date(at);
        const isDay = day.has(date.getUTCDate());
        const isWeekday = weekday.has(date.getUTCDay()) || weekday.has(date.getUTCDay() || 7);
        const hasStar = day.text[0] === '*' || weekday.text[0] === '*';
        if (!month.has(date.getUTCMonth() + 1)) continue;
        if (!(hasStar ? isDay && isWeekday : isDay || isWeekday)) continue;
        for (let n = 0; n < 1440 && expected.length < 20; n++) {
          const isDue = hour.has(Math.floor(n / 60)) && minute.has(n % 60);
          if (isDue && at + n * MINUTE > after) expected.push(at + n * MINUTE);
        }
        if (expected.length === 20) break;
      }
      if (expected.length === 0) expect(mistakeOf(lineOf(all))).toMatch(/matches no date/);
      else expect(timesAfter(scheduleOf(lineOf(all)), after, expected.length)).toEqual(expected);
    });
    await fc.assert(property, runs);
  });

  it('keep the times of the library that 0.11.0 used', async () => {
    const property = fc.property(fields, start, (all, after) => {
      const [line, day, weekday] = [lineOf(all), all[2].text, all[4].text];
      fc.pre(day === '*' || weekday === '*' || !`${day}${weekday}`.includes('*'));
      const dates = new Cron(line, { utcOffset: 0 }).nextRuns(5, new Date(after));
      fc.pre(dates.length > 0);
      expect(timesAfter(scheduleOf(line), after, 5)).toEqual(dates.map(Number));
    });
    await fc.assert(property, runs);
  });

  it('follow the clocks when they change', async () => {
    const change = fc.constantFrom(
      ['Europe/Berlin', '2025-03-30T01:00Z'],
      ['Europe/Berlin', '2025-10-26T01:00Z'],
      ['America/Santiago', '2025-04-06T03:00Z'],
      ['America/Santiago', '2025-09-07T04:00Z'],
      ['Australia/Lord_Howe', '2025-04-05T15:00Z'],
      ['Australia/Lord_Howe', '2025-10-04T15:30Z'],
      ['Antarctica/Troll', '2025-10-26T01:00Z'],
      ['Pacific/Apia', '2011-12-30T10:00Z'],
    );
    const property = fc.property(change, fc.nat(59), hours, ([zone, when], minute, hour) => {
      fc.pre(!hour.text.includes('*/1') && !hour.text.startsWith('*/'));
      const at = Date.parse(when);
      const expected = new Set<number>();
      for (let reading = at - (at % DAY) - 2 * DAY; reading < at + 3 * DAY; reading += HOUR) {
        const clock = Temporal.PlainDateTime.from(new Date(reading).toISOString().slice(0, -1));
        if (!hour.has(clock.hour)) continue;
        for (const disambiguation of ['compatible', hour.text === '*' ? 'later' : 'compatible']) {
          const time = clock.with({ minute }).toZonedDateTime(zone, { disambiguation });
          expected.add(time.epochMilliseconds);
        }
      }
      const { next } = scheduleOf(`${minute} ${hour.text} * * *`, zone);
      for (let after = at - DAY; after < at + DAY; after += 20 * MINUTE) {
        expect(next(after)).toBe(Math.min(...[...expected].filter((time) => time > after)));
      }
    });
    await fc.assert(property, { ...runs, numRuns: 80 });
  });
});
