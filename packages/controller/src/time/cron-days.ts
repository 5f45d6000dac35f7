// Which days of a month a cron line's day and weekday select.
import { DAY, numberIn, refuse, valuesOfItem, WEEKDAY } from './cron-fields.ts';

/** Bit 0 stands for the 1st. `first` is the weekday of the 1st, where Sunday is 0. */
export type Days = (length: number, first: number) => number;

/** After this day, the nearest working day may be in the next month. */
const NEAREST_MAX = 27;
/** The 1st, 8th, 15th, 22nd and 29th. */
const WEEKLY = 0x1020_4081;

const bit = (day: number): number => (day < 1 || day > 31 ? 0 : 1 << (day - 1));

/** Never leaves the month: if the 1st is a Saturday, its working day is the 3rd. */
function workingDayNear(day: number, length: number, first: number): number {
  const weekday = (first + day - 1) % 7;
  if (weekday === 6) return day === 1 ? 3 : day - 1;
  if (weekday === 0) return day === length ? day - 2 : day + 1;
  return day;
}

function dayItem(item: string): Days {
  if (item === 'lw') return (length, first) => bit(workingDayNear(length, length, first));
  const [isLast, before = '0'] = /^l(?:-(\d+))?$/.exec(item) ?? [];
  if (isLast) {
    const count = numberIn({ name: 'number after L', min: 0, max: 30 }, before);
    return (length) => bit(length - count);
  }
  const [, near] = /^(\d+)w$/.exec(item) ?? [];
  if (near !== undefined) {
    const day = numberIn(DAY, near);
    if (day > NEAREST_MAX) {
      refuse(`has ${day}W, where only Spring may run in the next month. Write LW or up to 27W`);
    }
    return (length, first) => bit(workingDayNear(day, length, first));
  }
  const days = valuesOfItem(DAY, item).reduce((all, day) => all | bit(day), 0);
  return () => days;
}

function weekdayItem(item: string): Days {
  /** How many days after the 1st this weekday first comes. */
  const gap = (weekday: number, first: number): number => (weekday + 7 - first) % 7;
  const [, word, nth] = /^(\d+|[a-z]{3})(?:l|#(\d+))$/.exec(item) ?? [];
  if (word === undefined) {
    const weekdays = valuesOfItem(WEEKDAY, item);
    return (_, first) => weekdays.reduce((all, one) => all | (WEEKLY << gap(one, first)), 0);
  }
  const weekday = numberIn(WEEKDAY, word);
  if (nth === undefined) {
    return (length, first) => bit(length - ((length - 1 - gap(weekday, first)) % 7));
  }
  const weeks = numberIn({ name: 'number after #', min: 1, max: 5 }, nth) - 1;
  return (_, first) => bit(1 + gap(weekday, first) + 7 * weeks);
}

function listOf(text: string, itemOf: (item: string) => Days): Days {
  const items = [...new Set(text.split(','))].map(itemOf);
  return (length, first) => items.reduce((all, item) => all | item(length, first), 0);
}

/** As in cronie, either field is enough. If one of them begins with `*`, both must match. */
export function daysOf(dayText: string, weekdayText: string): Days {
  const [day, weekday] = [listOf(dayText, dayItem), listOf(weekdayText, weekdayItem)];
  const needsBoth = dayText.startsWith('*') || weekdayText.startsWith('*');
  /** There are only 28 kinds of month. */
  const known: number[] = [];
  function select(length: number, first: number): number {
    const [some, others] = [day(length, first), weekday(length, first)];
    return (needsBoth ? some & others : some | others) & (2 ** length - 1);
  }
  return (length, first) => (known[(length - 28) * 7 + first] ??= select(length, first));
}
