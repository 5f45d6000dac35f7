// One line of a crontab, as crontab(5) and cronie read it. A mistake is a RangeError with the cure.
import { parseDuration, parseWholeNumber } from '../../../settings/option-value.ts';
import { isUndecoded, NOT_UTF8 } from '../../../settings/text-file.ts';
import type { Terms } from '../scheduled-command.ts';

/** What a comment says about the line below it. */
export interface Remark extends Pick<Terms, 'timeLimit' | 'attempts' | 'missed'> {
  readonly name?: string;
}

export interface Entry {
  /** Five fields or a word such as `@daily`, or else milliseconds. */
  readonly when: string | number;
  readonly user: string | undefined;
  readonly command: string;
  readonly input: string;
}

const VARIABLE = /^(?:"([^"=]+)"|'([^'=]+)'|([^\s"'=]+))\s*=\s*(.*)$/s;
const REMARK = /^#\s*lockstep:(.*)$/is;
const NAME = /^[\p{L}\p{N}_][\p{L}\p{N}_.-]{0,99}$/u;
/** They look like a plain space, or like nothing, and the shell takes them as text. */
const INVISIBLE = /(?![\t ])[\s\p{Cc}\u200b\u2060]/u;
/** Nobody names a program so. Such a word is a sixth field of the time. */
const TIME_FIELD = /^(?:[\d*?][\d*?,/#-]*|(?:[,-]?(?:sun|mon|tue|wed|thu|fri|sat))+)(?:\s|$)/i;

export function refuse(why: string): never {
  throw new RangeError(why);
}

function checkText(text: string): void {
  if (isUndecoded(text)) refuse(NOT_UTF8);
  const code = INVISIBLE.exec(text)?.[0].codePointAt(0)?.toString(16).toUpperCase();
  if (code === undefined) return;
  refuse(`it has the invisible character U+${code.padStart(4, '0')}; type a plain space instead`);
}

/** Undefined if the line sets no variable. Nothing in the value is expanded. */
export function variableIn(line: string): [name: string, value: string] | undefined {
  const [isVariable, doubled, single, plain, text = ''] = VARIABLE.exec(line) ?? [];
  if (!isVariable) return undefined;
  const name = (doubled ?? single ?? plain)!;
  const value = /^["']/.test(text) ? /^(["'])((?:(?!\1).)*)\1$/s.exec(text)?.[2] : text;
  if (value === undefined) refuse(`end the value of ${name} with its quote, and nothing after it`);
  checkText(name + value);
  // Some schedulers take a zone and a job on one line. Here that job would vanish.
  if (/^(CRON_)?TZ$/.test(name) && /\S\s+\S/.test(value)) {
    refuse(`write only a zone after ${name}=, and a job or a comment on a line of its own`);
  }
  return [name, value];
}

function remarkPart(word: string): Remark {
  const [, key, value = ''] = /^([^=]*)=(.*)$/.exec(word) ?? [];
  const wrong = (what: string): never => refuse(`${key} must be ${what}, not '${value}'`);
  switch (key) {
    case 'name':
      return { name: NAME.test(value) ? value : wrong('up to 100 letters, digits, ., _ or -') };
    case 'time-limit':
      return { timeLimit: Math.ceil(parseDuration(value) ?? wrong('a duration such as 10m')) };
    case 'attempts':
      return { attempts: parseWholeNumber(value) ?? wrong('a number') };
    case 'missed':
      return { missed: value as Terms['missed'] };
    default:
      return refuse(`'${word}' is none of name=, time-limit=, attempts= and missed=`);
  }
}

/** Undefined unless the line is a comment such as `# lockstep: name=report attempts=3`. */
export function remarkIn(line: string): Remark | undefined {
  const words = REMARK.exec(line)?.[1]?.trim().split(/\s+/);
  return words && Object.assign({}, ...words.map(remarkPart));
}

/** The first `%` begins the command's input, and each further one a new line. `\%` is a `%`. */
function splitAtPercent(text: string): Pick<Entry, 'command' | 'input'> {
  const parts = [''];
  for (const [piece] of text.matchAll(/\\.|./gs)) {
    if (piece === '%') parts.push('');
    else parts[parts.length - 1] += piece === '\\%' ? '%' : piece;
  }
  const input = parts.slice(1).join('\n');
  return { command: parts[0]!, input: /[^\n]$/.test(input) ? `${input}\n` : input };
}

export function entryIn(line: string, hasUser: boolean): Entry {
  // A leading `-` turns cronie's log off, and `-n` its mail.
  let rest = line.replace(/^-/, '');
  function take(): string {
    const [taken, word] = /^(\S*)\s*/.exec(rest)!;
    rest = rest.slice(taken.length);
    return word!;
  }
  const first = take();
  if (first === '@reboot') {
    refuse('@reboot belongs to one machine; leave that line to cron, or make it a service');
  }
  if (!/^[@*~\d]/.test(first)) {
    refuse("it is no comment, NAME=VALUE or job; a job begins with a time, as in '30 2 * * *'");
  }
  let when: string | number = first;
  if (first === '@every') {
    when = parseDuration(take()) ?? refuse('@every needs a duration, such as 30s or 90m');
  } else if (!first.startsWith('@')) when = [first, take(), take(), take(), take()].join(' ');
  if (TIME_FIELD.test(rest)) {
    refuse('a time in a crontab has five fields; for seconds, write a time like @every 10s');
  }
  const user = hasUser ? take() : undefined;
  rest = rest.replace(/^-n\s+/, '');
  if (rest.startsWith('-')) refuse("a command cannot begin with '-'; only -n is an option of cron");
  checkText(rest);
  const { command, input } = splitAtPercent(rest);
  if (command.trim() === '') {
    refuse(`it has no command; write the time, ${hasUser ? 'the user, ' : ''}and the command`);
  }
  return { when: typeof when === 'string' ? when.toLowerCase() : when, user, command, input };
}
