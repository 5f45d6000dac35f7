import type { WallTimeMs } from '@lockstep/model';
import { InvalidArgumentError } from 'commander';
import { parseDuration } from '../settings/option-value.ts';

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

/** A time as an operator types it. */
export interface TypedTime {
  readonly from: WallTimeMs;
  /** It differs for a bare date, which is a whole day. */
  readonly until: WallTimeMs;
  /** What was assumed, to be printed. */
  readonly note?: string;
}

const LOCAL = new RegExp(`^(?:${DATE})?(?:(?:^|[t _])${CLOCK} ?${ZONE})?$`);
const DAY_MS = 86_400_000;

/**
 * Also takes a duration before now, and leaves out date, time or zone. A time without a date is
 * the last such time, unless it ends a range.
 */
export function typedTimeOf(text: string, endsRange = false, nowMs = Date.now()): TypedTime {
  const plain = text.trim().toLowerCase().replace(/\s+/g, ' ');
  const instant = (at: number): TypedTime => ({ from: Math.max(0, at), until: Math.max(0, at) });
  const agoMs = /[a-z]$/.test(plain) ? parseDuration(plain.replace(/^-| ago$/g, '')) : undefined;
  if (agoMs !== undefined) return instant(Math.round(nowMs - agoMs));
  const { year, hour, zone } = LOCAL.exec(plain)?.groups ?? {};
  if (!year && !hour && !/\d{4}.*:|:.*\d{4}|^@/.test(plain))
    throw new InvalidArgumentError("accepts 5m, 12:11, 2026-03-01 or '2026-03-01 12:11Z'");
  if (year ? zone : !hour) return instant(timeOf(text));
  // It is checked and read as UTC, and then moved to the local zone.
  const given = `${year ? '' : '1970-01-02 '}${plain}${hour ? '' : ' 0:00'}`;
  const utc = timeOf(zone ? given : `${given}z`);
  const on = (days: number): number =>
    zone
      ? utc + days * DAY_MS
      : Date.parse(new Date(utc + days * DAY_MS).toISOString().slice(0, -1));
  let days = year ? 0 : Math.floor(nowMs / DAY_MS) + 1;
  const latest = endsRange ? new Date(nowMs).setHours(23, 59, 59, 999) : nowMs;
  while (!year && on(days) > latest) days--;
  const from = Math.max(0, on(days));
  const assumed = zone
    ? ''
    : ` in the time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}`;
  const note = `'${text}'${assumed} ${hour ? 'is' : 'begins at'} ${new Date(from).toISOString()}`;
  return { from, until: hour ? from : Math.max(0, on(1) - 1), note };
}

/** Says what was assumed, on standard error. */
export function printAssumed(...times: readonly (TypedTime | undefined)[]): void {
  for (const time of times) if (time?.note) console.error(`lockstep: ${time.note}`);
}
