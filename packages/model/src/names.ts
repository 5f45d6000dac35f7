// How the names of keys and locks are shown, and put into commands. It also runs in a browser.
//
// A name is any bytes. Every function here takes it as the admin API spells it: UTF-8 text, with
// `\xNN` for an invalid byte and for a backslash before an `x`. Any other byte may be written so
// too. The command line takes names literally, and with `--escaped` in this spelling:
//
//   bytes          shown             in a command
//   it's           it's              'it'\''s'
//   mnt\x2ddata    mnt\x5cx2ddata    'mnt\x2ddata'
//   a, TAB, b      a\x09b            --escaped 'a\x09b'
import { crc32c } from './crc32c.ts';

const utf8 = new TextEncoder();
const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0');
const escaped = (text: string): string =>
  Array.from(utf8.encode(text), (byte) => `\\x${hex(byte, 2)}`).join('');

/** The spelling of a name that a user typed literally. */
export const spellingOf = (literal: string): string => literal.replace(/\\(?=x)/g, escaped);

/** Whether each `\x` is followed by two hex digits. */
export const isSpelling = (text: string): boolean => !/\\x(?![0-9a-fA-F]{2})/.test(text);

/** What cannot be seen, or is lost when it is copied. U+FFFD is what a shell's bad bytes become. */
const INVISIBLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\ufffd]|(?<=^| ) | $/gu;

/** The name for a table or a sentence. It is safe in a terminal, and `--escaped` reads it back. */
export const shownName = (name: string): string => name.replace(INVISIBLE, escaped);

/** One word of a command that the user may paste into a shell. */
export const shellWord = (text: string): string =>
  /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Text that goes into a command as it is, or a name. */
export type Word = string | number | { readonly name: string };

export const named = (name: string): Word => ({ name });

/** A dash could be read as a flag, and a backtick ends a command within a message. */
const MISLEADING = /(?<=^| )-|`/g;

/**
 * A command to paste, as in commandLine`lockstep del ${named(key)}`. A list stands for its words.
 * The command ends with `--escaped` if one of the names needs it. Further flags can be appended.
 */
export function commandLine(
  texts: TemplateStringsArray,
  ...values: readonly (Word | readonly Word[])[]
): string {
  const spell = (name: string): string => shownName(name).replace(MISLEADING, escaped);
  const isEscaped = values
    .flat()
    .some((word) => typeof word === 'object' && /\\x(?!5cx)/.test(spell(word.name)));
  const typed = (word: Word): string | number =>
    typeof word !== 'object'
      ? word
      : shellWord(isEscaped ? spell(word.name) : word.name.replaceAll('\\x5cx', '\\x'));
  const line = String.raw(
    { raw: texts },
    ...values.map((one) => [one].flat().map(typed).join(' ')),
  );
  return line.trim() + (isEscaped ? ' --escaped' : '');
}

/** At 12 bytes for each character, a longer name might not fit into a URL or a terminal's line. */
const WHOLE_LENGTH_MAX = 300;
const ABBREVIATION = /^(.*)\\x~[0-9a-f]{8}$/s;

/**
 * A long name as its beginning, `\x~` and a checksum. A short name is returned as it is.
 * `inspect` and `unlock` find a held lock by it. `name` must be exactly as the API returned it.
 */
export function abbreviated(name: string): string {
  if (name.length <= WHOLE_LENGTH_MAX) return name;
  const head = name.slice(0, 100).replace(/(\\(x5c|x.?)?|[\ud800-\udbff])$/s, '');
  return `${head}\\x~${hex(crc32c(utf8.encode(name)) >>> 0, 8)}`;
}

/** The beginning of the name, if `text` is an abbreviation. */
export const headOfAbbreviation = (text: string): string | undefined =>
  ABBREVIATION.exec(text)?.[1];

/** The escapes of one character in UTF-8, but not of a backslash before an `x`. */
const ESCAPED_CHARACTER =
  /\\x(?!5cx)[0-7][\da-f]|\\x[cd].\\x[89ab].|\\xe.(\\x[89ab].){2}|\\xf.(\\x[89ab].){3}/gi;

/** A shown name as the API spells it. */
const listedName = (shown: string): string =>
  shown.replace(ESCAPED_CHARACTER, (escapes) => {
    try {
      return decodeURIComponent(escapes.replace(/\\x/gi, '%'));
    } catch {
      return escapes;
    }
  });

/** A cut may fall within an escape or a character. */
const CUT_END = /((\\x[89a-f].){1,3}|\\x5c|\\x?.?|[\ud800-\udbff])$/;

/**
 * What text in a search box may stand for, as the API spells it and the likeliest first: a shown
 * name, a literal one, or one in an alarm's quotes. A name that was cut short is only a head.
 */
export function readingsOf(typed: string): { readonly name: string; readonly isHead: boolean }[] {
  const text = typed.trim();
  const [, quoted, ellipsis] = /^'([^']+)'(…)?$/.exec(text) ?? [];
  const head = ellipsis ? quoted : (headOfAbbreviation(text) ?? /^(.+)…$/s.exec(text)?.[1]);
  const whole = [listedName(text), spellingOf(text), listedName(quoted ?? text)];
  return [
    ...[...new Set(whole)].map((name) => ({ name, isHead: false })),
    ...(head ? [{ name: listedName(head).replace(CUT_END, ''), isHead: true }] : []),
  ];
}

/** Joins the names of one client on a line. */
export const NAME_SEPARATOR = ' · ';

/** Whether a row's texts contain what was typed, in any case. Joined names may be in any order. */
export function searchFor(typed: string): (texts: readonly (string | undefined)[]) => boolean {
  const fold = (text: string): string => text.toLowerCase().replaceAll('ς', 'σ');
  const parts = typed
    .trim()
    .split(NAME_SEPARATOR)
    .map((part) => readingsOf(part).map(({ name }) => fold(name)));
  return (texts) => {
    const folded = texts.map((text) => fold(text ?? ''));
    return parts.every((names) => names.some((name) => folded.some((one) => one.includes(name))));
  };
}

/** Ascending numbers as in `0-3, 7, 9-10`. */
export function rangesText(numbers: readonly number[]): string {
  const firsts = numbers.filter((one, at) => one - 1 !== numbers[at - 1]);
  const lasts = numbers.filter((one, at) => one + 1 !== numbers[at + 1]);
  return firsts.map((one, at) => (one === lasts[at] ? one : `${one}-${lasts[at]}`)).join(', ');
}

const UNITS_MS = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 });

/** A job's schedule for people: `every 7200000 ms` is `every 2 h`. A cron line stays as it is. */
export function scheduleText(schedule: string): string {
  const ms = Number(/^every (\d+) ms$/.exec(schedule)?.[1]);
  const unit = UNITS_MS.find(([, size]) => ms % size === 0);
  return unit === undefined ? schedule : `every ${ms / unit[1]} ${unit[0]}`;
}
