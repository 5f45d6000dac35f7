import type { WallTimeMs } from '@lockstep/model';
import { InvalidArgumentError } from 'commander';

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const WEEKDAY = '(?:[a-z]{3},? )?';
const DATE = String.raw`(?<year>\d{4})[-/](?<month>\d\d?)[-/](?<day>\d\d?)`;
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<part>\d+))?)?`;
const ZONE = String.raw`(?<zone>z|(?:utc|gmt)?[+-]\d\d(?::?\d\d)?|utc|gmt)?`;

const FORMS = [
  // ISO 8601 and its relatives. systemd adds the weekday, and Go the zone's name after the offset.
  `${WEEKDAY}${DATE}[t _]${CLOCK} ?${ZONE}(?: [a-z]+)?`,
  // Mail and HTTP headers.
  String.raw`${WEEKDAY}(?<day>\d\d?) (?<month>[a-z]{3}) (?<year>\d{4}) ${CLOCK} ?${ZONE}`,
  // The output of `date`.
  String.raw`[a-z]{3} (?<month>[a-z]{3}) (?<day>\d\d?) ${CLOCK} ${ZONE}[a-z]* ?(?<year>\d{4})`,
].map((form) => new RegExp(`^${form}$`));

const EXAMPLE = "such as '2026-03-01 09:14:00Z' or 2026-03-01T10:14:00+01:00";

/** A zone is required, because members' machines can have different ones. */
export function timeOf(text: string): WallTimeMs {
  const plain = text.trim().toLowerCase().replace(/\s+/g, ' ');
  if (/^@\d{1,11}(\.\d+)?$/.test(plain)) return Math.round(Number(plain.slice(1)) * 1000);
  const found = FORMS.map((form) => form.exec(plain)?.groups).find((groups) => groups);
  // An offset would otherwise hide a 12-hour clock.
  if (found === undefined || / [ap]m$/.test(plain)) {
    throw new InvalidArgumentError(
      `accepts a date and a 24-hour time with a zone, ${EXAMPLE}, or @UNIX_SECONDS`,
    );
  }
  const { year, month = '', day, hour, minute, second = '0', part = '', zone } = found;
  if (zone === undefined)
    throw new InvalidArgumentError(`needs Z for UTC or an offset, ${EXAMPLE}`);
  const [, sign = '+', hours = '00', minutes = '00'] = /([+-])(\d\d):?(\d\d)?/.exec(zone) ?? [];
  const two = (value: unknown): string => String(value).padStart(2, '0');
  const date = `${year}-${two(MONTHS.indexOf(month) + 1 || month)}-${two(day)}`;
  const local = `${date}T${two(hour)}:${minute}:${two(second)}.${part.padEnd(3, '0').slice(0, 3)}`;
  const wall = Date.parse(`${local}${sign}${hours}:${minutes}`);
  // `Date` turns 30 February into a day of March.
  if (Number.isNaN(wall) || new Date(`${local}Z`).toISOString() !== `${local}Z`) {
    throw new InvalidArgumentError('there is no such date or time');
  }
  return wall;
}
