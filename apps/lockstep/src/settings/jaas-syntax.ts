// The grammar of a JAAS file, as the JDK reads it:  Section { Module flag key=value …; … };
import { isUndecoded, NOT_UTF8 } from './text-file.ts';

export interface JaasOption {
  readonly key: string;
  readonly value: string;
  readonly line: number;
}

export interface JaasModule {
  readonly name: string;
  readonly line: number;
  readonly options: readonly JaasOption[];
}

/** The message gives the line number but no text from the file, which may hold passwords. */
export class JaasError extends Error {
  constructor(line: number, why: string) {
    super(`line ${line}: ${why}`);
  }
}

interface Token {
  /** `text` for a word or a quoted string; otherwise the character, or '' at the end. */
  readonly kind: string;
  readonly text: string;
  readonly line: number;
}

const TOKEN = new RegExp(
  [
    // A single slash also starts a comment. So does `#`, although the JDK refuses it.
    String.raw`(?<skipped>[\0- ]|/\*[^]*?(?:\*/|$)|/[^\n]*|#(?<=(?:^|\n)[ \t]*#)[^\n]*)`,
    String.raw`(?<word>[A-Za-z$_*\xa0-\uffff][\w$*.\xa0-\uffff-]*)`,
    // The end of the line ends a string too.
    String.raw`"(?<quoted>(?:[^"\\\n]|\\[^])*)(?<closing>"?)`,
    '[^]',
  ].join('|'),
  'g',
);
const ESCAPE = /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|([\s\S]))/g;
const ESCAPES: Readonly<Record<string, number>> = { a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13 };
const FLAG = /^(required|requisite|sufficient|optional)$/i;
const QUOTING = 'put a value in double quotes unless it is one word that begins with a letter';

const unescaped = (text: string): string =>
  text.replace(ESCAPE, (_, octal: string | undefined, one: string) => {
    const code = octal === undefined ? ESCAPES[one] : Number.parseInt(octal, 8);
    return code === undefined ? one : String.fromCharCode(code);
  });

type Warn = (line: number, text: string) => void;

function tokensOf(text: string, warn: Warn): Token[] {
  const tokens: Token[] = [];
  let line = 1;
  for (const { 0: whole, groups, index } of text.matchAll(TOKEN)) {
    const { skipped, word, quoted, closing } = groups!;
    if (skipped === undefined && isUndecoded(whole)) throw new JaasError(line, NOT_UTF8);
    if (word !== undefined) {
      tokens.push({ kind: 'text', text: word, line });
      if (text[index + whole.length] === '/') warn(line, 'a slash outside quotes begins a comment');
      if (/^[“”„‘’]/.test(word)) warn(line, 'typographic quotes are part of the value');
    } else if (quoted !== undefined) {
      tokens.push({ kind: 'text', text: unescaped(quoted), line });
      if (closing === '') warn(line, 'without a closing quote, the value ends with the line');
      if (/\\[^"\\]/.test(quoted.replaceAll('\\\\', ''))) {
        warn(line, 'a backslash begins an escape, and only two stand for a backslash');
      }
    } else if (skipped === undefined) tokens.push({ kind: whole, text: '', line });
    line += whole.split('\n').length - 1;
  }
  return [...tokens, { kind: '', text: '', line: tokens.at(-1)?.line ?? 1 }];
}

/** The modules of each section. `text` has `\n` line ends. Throws JaasError. */
export function parseJaas(text: string, warn: Warn): Map<string, JaasModule[]> {
  const tokens = tokensOf(text, warn);
  let at = 0;
  const take = (kind: string, expected: string): Token => {
    const token = tokens[at++]!;
    if (token.kind === kind) return token;
    const why = token.kind === '' ? 'the file ends too early; expected' : 'expected';
    throw new JaasError(token.line, `${why} ${expected}`);
  };
  const skips = (kind: string): boolean => tokens[at]!.kind === kind && ++at > 0;

  const readModule = (): JaasModule => {
    const { text: name, line } = take('text', "a login module or '}'");
    const flag = take('text', "'required' after the login module");
    if (!FLAG.test(flag.text)) {
      throw new JaasError(flag.line, "expected 'required' after the login module");
    }
    const options: JaasOption[] = [];
    while (!skips(';')) {
      const key = take('text', `an option, or ';' after the last one; ${QUOTING}`);
      take(
        '=',
        "'=' after an option's name; put a name or value with other signs in double quotes",
      );
      options.push({
        key: key.text,
        value: take('text', `a value; ${QUOTING}`).text,
        line: key.line,
      });
    }
    return { name, line, options };
  };

  const sections = new Map<string, JaasModule[]>();
  while (!skips('')) {
    const { text: name, line } = take('text', "a section's name, such as Server");
    if (sections.has(name)) throw new JaasError(line, 'an earlier section has the same name');
    take('{', "'{' after the section's name");
    const modules: JaasModule[] = [];
    while (!skips('}')) modules.push(readModule());
    take(';', "';' after '}'");
    sections.set(name, modules);
  }
  return sections;
}
