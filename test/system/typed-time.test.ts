// It changes the time zone, which needs a process of its own.
import { expect, it } from 'vitest';
import { typedTimeOf } from '../../apps/lockstep/src/cli/time.ts';

process.env.TZ = 'Europe/Berlin';
/** Noon on the day on which summer time begins. */
const NOW = Date.parse('2026-03-29T10:00Z');

it.each([
  ['5m', '03-29T09:55'],
  ['1h30m ago', '03-29T08:30'],
  ['11:11', '03-29T09:11'],
  ['12:11', '03-28T11:11'],
  ['9:11Z', '03-29T09:11'],
  ['2026-03-01', '02-28T23:00'],
  ['2026-07-01 3:12', '07-01T01:12'],
  ['2026-07-01 03:12Z', '07-01T03:12'],
  ['Sun, 01 Mar 2026 09:14:00 GMT', '03-01T09:14'],
])('reads %s', (text, utc) => {
  expect(typedTimeOf(text, false, NOW).from).toBe(Date.parse(`2026-${utc}Z`));
});

it('ends a range later today, or with the whole day', () => {
  expect(typedTimeOf('12:11', true, NOW).note).toBe(
    "'12:11' in the time zone Europe/Berlin is 2026-03-29T10:11:00.000Z",
  );
  expect(typedTimeOf('2026-03-29', true).until).toBe(Date.parse('2026-03-29T22:00Z') - 1);
});

it.each(['', '5', '25:00', '2026-02-30', '3:12 pm', '2026-03-01 03:12 CET'])(
  'refuses "%s"',
  (text) => {
    expect(() => typedTimeOf(text)).toThrow(/accepts|no such|needs Z/);
  },
);
