// A time zone as the periods between the changes of its clocks.
import { quoted } from './cron-fields.ts';

export interface Period {
  readonly start: number;
  readonly end: number;
  /** By how much the clocks are ahead of UTC. */
  readonly offset: number;
  /** By how much the clocks went back at the start, or 0. */
  readonly repeatedMs: number;
  /** By how much the clocks go forward at the end, or 0. */
  readonly skippedMs: number;
}

export type Zone = (time: number) => Period;

/** A look-up takes 20 µs, and all jobs of a zone ask for the same few periods. */
const REMEMBERED = 8;
/** Abbreviations such as IST and CST each stand for several zones. */
const NAME = /^(UTC|\w{1,32}\/[\w/+-]{1,64})$/;

const zones = new Map<string, Zone>();

function lookUp(name: string, time: number): Period {
  const at = (ms: number): Temporal.ZonedDateTime =>
    Temporal.Instant.fromEpochMilliseconds(Math.floor(ms)).toZonedDateTimeISO(name);
  const offsetAt = (ms: number): number => at(ms).offsetNanoseconds / 1e6;
  const start = at(time + 1).getTimeZoneTransition('previous')?.epochMilliseconds;
  const end = at(time).getTimeZoneTransition('next')?.epochMilliseconds;
  const offset = offsetAt(time);
  return {
    start: start ?? -Infinity,
    end: end ?? Infinity,
    offset,
    repeatedMs: start === undefined ? 0 : Math.max(0, offsetAt(start - 1) - offset),
    skippedMs: end === undefined ? 0 : Math.max(0, offsetAt(end) - offset),
  };
}

function open(name: string): Zone {
  let recent = [lookUp(name, 0)];
  return (time) => {
    const known = recent.find(({ start, end }) => start <= time && time < end);
    if (known === undefined) recent = [lookUp(name, time), ...recent.slice(0, REMEMBERED - 1)];
    return known ?? recent[0]!;
  };
}

/** Throws a RangeError that names the mistake. */
export function zoneOf(name: string): Zone {
  try {
    if (NAME.test(name)) return zones.getOrInsertComputed(name.toLowerCase(), open);
  } catch {}
  throw new RangeError(`timeZone must be like 'Europe/Berlin' or 'UTC', not ${quoted(name)}`);
}
