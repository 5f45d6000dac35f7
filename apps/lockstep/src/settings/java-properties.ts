import { LockstepError } from '@lockstep/model';
import { Properties, type PropertyNode } from 'properties-file/parser';
import { isUndecoded, NOT_UTF8 } from './text-file.ts';

interface Property {
  readonly value: string;
  readonly line: number;
  readonly hasPrefix: boolean;
}

const INLINE_COMMENT = /\s(#|!|\/\/)/;
const NO_INLINE_COMMENTS = 'a comment needs a line of its own';

/** An odd number of backslashes, then a `u` without four hex digits, outside a comment. */
const BAD_ESCAPE = /^(?![#!]).*(?<!\\)(\\\\)*\\u(?![\da-fA-F]{4})/;

function parse(path: string, text: string): PropertyNode[] {
  // Text pasted from a web page may have no-break spaces, which Java reads as part of a key.
  const lines = text.split('\n').map((line) => line.trimStart());
  try {
    return new Properties(lines.join('\n')).getProperties();
  } catch {
    // The library's message has no line, and may show a part of a password.
    const line = lines.findIndex((one) => BAD_ESCAPE.test(one)) + 1;
    const why = 'as in Java, \\u needs four hex digits; write a backslash as \\\\';
    throw new LockstepError('INVALID_OPTION', `${path}:${line}`, 'the line', why);
  }
}

/** `key=value` lines as Java reads them. Remembers which keys were asked for. */
export class JavaProperties {
  readonly path: string;
  readonly #properties = new Map<string, Property>();
  readonly #asked = new Set<string>();
  readonly #secrets = new Set<string>();
  /** Warnings by key, for values that Java reads differently from what they appear to say. */
  readonly #misread = new Map<string, string>();

  /** A key may have `prefix`, but the plain key takes precedence. Throws INVALID_OPTION. */
  constructor(path: string, text: string, prefix: string) {
    this.path = path;
    const plain = new Set<string>();
    for (const { key: typed, value, startingLineNumber: line } of parse(path, text)) {
      const key = typed.trim();
      if (isUndecoded(key + value)) {
        throw new LockstepError('INVALID_OPTION', `${path}:${line}`, 'the line', NOT_UTF8);
      }
      if (key === '' && value.trim() === '') continue;
      const name = key.startsWith(prefix) ? key.slice(prefix.length) : key;
      if (name === key) plain.add(name);
      else if (plain.has(name)) continue;
      this.#properties.set(name, { value: value.trim(), line, hasPrefix: name !== key });
    }
  }

  /** `file:line: key`, for errors and warnings. */
  originOf(key: string): string {
    const line = this.#properties.get(key)?.line;
    return `${this.path}${line === undefined ? '' : `:${line}`}: ${key}`;
  }

  /** INVALID_OPTION for the value of a key. */
  refusal(key: string, why: string): LockstepError {
    const text = this.text(key) ?? '';
    const hint = INLINE_COMMENT.test(text) ? `; ${NO_INLINE_COMMENTS}` : '';
    return new LockstepError('INVALID_OPTION', this.originOf(key), `'${text}'`, why + hint);
  }

  text(key: string): string | undefined {
    this.#asked.add(key);
    return this.#properties.get(key)?.value;
  }

  /** The value of a key that is never shown, whatever it is called. */
  secret(key: string): string | undefined {
    this.#secrets.add(key);
    return this.text(key);
  }

  /** The value, without counting the key as read. */
  peek(key: string): string | undefined {
    return this.#properties.get(key)?.value;
  }

  hasPrefix(key: string): boolean {
    return this.#properties.get(key)?.hasPrefix === true;
  }

  /** The keys that were read, without secrets. Comments and unknown keys may hold anything. */
  publicText(): string {
    const isSecret = (key: string) => this.#secrets.has(key) || /pass|secret|digest/i.test(key);
    return this.keys()
      .filter((key) => this.#asked.has(key))
      .map((key) => `${key}=${isSecret(key) ? '(hidden)' : this.peek(key)}\n`)
      .join('');
  }

  number(key: string): number | undefined {
    const text = this.text(key);
    if (text === undefined || text === '-1') return undefined;
    const value = Number(text);
    if (/^[+-]?\w+$/.test(text) && Number.isInteger(value)) return value;
    throw this.refusal(key, 'accepts a whole number');
  }

  port(key: string): number | undefined {
    const port = this.number(key);
    if (port === undefined || (port >= 0 && port <= 65_535)) return port;
    throw this.refusal(key, 'accepts a port from 0 to 65535');
  }

  flag(key: string): boolean | undefined {
    const text = this.text(key);
    return text === undefined ? undefined : /^(true|yes)$/i.test(text);
  }

  /** A number as `Integer.getInteger` reads a system property: a bad one means the default. */
  systemNumber(key: string, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const text = this.text(key);
    if (text === undefined || text === '' || /^-\d+$/.test(text)) return undefined;
    const [, hex, octal, decimal] =
      /^\+?(?:(?:0x|#)([\da-f]+)|0([0-7]+)|(0|[1-9]\d*))$/i.exec(text) ?? [];
    const value = Number(decimal ?? (hex === undefined ? `0o${octal}` : `0x${hex}`));
    if (value <= max) return value;
    this.#misread.set(key, `'${text}' is not a valid number, so the default applies`);
    return undefined;
  }

  /** A switch that only `on` turns on, with a warning for other words that mean yes. */
  systemFlag(key: string, on: RegExp, word: string): boolean | undefined {
    const text = this.text(key);
    if (text === undefined) return undefined;
    if (!on.test(text) && /^(true|yes|on|1)$/i.test(text)) {
      this.#misread.set(key, `'${text}' leaves it off, and only '${word}' turns it on`);
    }
    return on.test(text);
  }

  keys(): string[] {
    return [...this.#properties.keys()];
  }

  keysNotAsked(): string[] {
    return this.keys().filter((key) => !this.#asked.has(key));
  }

  /** Includes keys that the file lacks. */
  keysAsked(): string[] {
    return [...this.#asked];
  }

  /** Warnings about values that Java misreads, or whose quotes or comments become part of them. */
  warnings(): string[] {
    return [...this.#properties]
      .filter(([key]) => this.#asked.has(key))
      .flatMap(([key, { value }]) => {
        const origin = this.originOf(key);
        if (this.#misread.has(key))
          return [`${origin}: ${this.#misread.get(key)}, as in ZooKeeper.`];
        if (value === '') return [`${origin} has no value.`];
        if (/^["'“].*["'”]$/.test(value))
          return [`${origin}: the quotes are part of the value, as in ZooKeeper.`];
        if (!INLINE_COMMENT.test(value)) return [];
        return [
          `${origin}: the comment is part of the value, as in ZooKeeper; ${NO_INLINE_COMMENTS}.`,
        ];
      });
  }
}
