// The one way in which the console writes a time: in the browser's zone, which it names.
const PARTS = new Intl.DateTimeFormat('en-GB', {
  year: 'numeric',
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  timeZoneName: 'short',
});

/** A time as the server writes it. A name in quotes is matched too, so that it can be skipped. */
const UTC_TIME =
  /(?<=^|[ (])(?:'[^']*'|(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?Z)(?=$|[ .,;:)]))/g;

/** Clients write some times, so they may be beyond what a `Date` holds. */
const isTime = (at: number): boolean => !Number.isNaN(new Date(at).getTime());

/** Such as `9 Jan 03:30:00 CET`, or `1 Jan 2031 03:30:00 CET` outside the year of `now`. */
export function formatTime(at: number, now: number = Date.now()): string {
  if (!isTime(at)) return 'an invalid time';
  const { day, month, year, hour, minute, second, timeZoneName } = Object.fromEntries(
    PARTS.formatToParts(at).map(({ type, value }) => [type, value]),
  );
  const isThisYear = new Date(at).getFullYear() === new Date(now).getFullYear();
  const date = isThisYear ? `${day} ${month}` : `${day} ${month} ${year}`;
  return `${date} ${hour}:${minute}:${second} ${timeZoneName}`;
}

/** Rewrites the times in a sentence of the server. */
export const withLocalTimes = (text: string): string =>
  text.replace(UTC_TIME, (match, utc?: string) =>
    utc !== undefined && isTime(Date.parse(utc)) ? formatTime(Date.parse(utc)) : match,
  );

/** The value of a `datetime-local` input. It is empty for an invalid time. */
export function inputTime(at: number): string {
  const shifted = new Date(at - 60_000 * new Date(at).getTimezoneOffset());
  return shifted.toJSON()?.slice(0, 19) ?? '';
}
