import {
  type ByteString,
  fromByteString,
  toByteString,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][\d.eE+-]*/g;
/** An integer too long for a double is wrapped in an object with only this field. */
const DIGITS = '\0digits';

/** Keeps long integers exact for `JsonFields.integer`. Throws SyntaxError. */
export function parseJson(bytes: Uint8Array): unknown {
  const text = utf8Text(bytes);
  // The pattern below takes linear time on valid JSON only.
  const parsed: unknown = JSON.parse(text);
  if (!/\d{16}/.test(text)) return parsed;
  const exact = (token: string): string =>
    /^-?\d{16,40}$/.test(token) ? JSON.stringify({ [DIGITS]: token }) : token;
  return JSON.parse(text.replace(STRING_OR_NUMBER, exact));
}

/** An object as Go reads it: names match in any case, and null is absent. Throws SyntaxError. */
export class JsonFields {
  readonly #fields = new Map<string, unknown>();
  readonly #nulls: string[] = [];

  constructor(value: unknown, what: string) {
    if (typeof value !== 'object' || Array.isArray(value)) {
      throw new SyntaxError(`${what} must be an object`);
    }
    for (const [name, field] of Object.entries(value ?? {})) {
      if (field !== null) this.#fields.set(name.toLowerCase(), field);
      else this.#nulls.push(name.toLowerCase());
    }
  }

  get(name: string): unknown {
    return this.#fields.get(name.toLowerCase());
  }

  /** In Go, null empties a list that has a default. */
  isNull(name: string): boolean {
    return this.#nulls.includes(name.toLowerCase());
  }

  /** Refuses fields that are not in `names`, which must be lower case. */
  allowOnly(names: readonly string[]): void {
    const unknown = [...this.#fields.keys()].find((name) => !names.includes(name));
    if (unknown !== undefined) throw new SyntaxError(`unknown field ${JSON.stringify(unknown)}`);
  }

  text(name: string): string | undefined {
    const value = this.get(name);
    if (value === undefined || typeof value === 'string') return value;
    throw new SyntaxError(`${name} must be a string`);
  }

  list(name: string): readonly unknown[] | undefined {
    const value = this.get(name);
    if (value === undefined || Array.isArray(value)) return value;
    throw new SyntaxError(`${name} must be an array`);
  }

  integer(name: string, min: bigint, max: bigint): bigint | undefined {
    const value = this.get(name);
    if (value === undefined) return undefined;
    const digits = typeof value === 'number' ? String(value) : Object(value)[DIGITS];
    const integer = typeof digits === 'string' && /^-?\d{1,40}$/.test(digits) && BigInt(digits);
    if (integer !== false && integer >= min && integer <= max) return integer;
    throw new SyntaxError(`${name} must be a whole number from ${min} to ${max}`);
  }
}

const NOT_ASCII = /[\u0080-\uffff]/;

/** Encodes as UTF-8. */
export const bytesOf = (text: string): ByteString =>
  NOT_ASCII.test(text) ? toByteString(utf8Bytes(text)) : text;

export const textOf = (bytes: ByteString): string =>
  NOT_ASCII.test(bytes) ? utf8Text(fromByteString(bytes)) : bytes;

export const quoted = (bytes: ByteString): string => JSON.stringify(textOf(bytes));

const NEEDS_NO_ESCAPE = /^[ !#-%'-;=?-[\]-~]*$/;

const escaped = (character: string): string =>
  `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Like Go, escapes what would be markup if the JSON ended up in a page. */
export const withoutMarkup = (json: string): string => json.replace(/[<>&\u2028\u2029]/g, escaped);

/** Bytes as a JSON string. An escaped U+FFFD shows that they were not UTF-8, as in Go. */
export function jsonString(bytes: ByteString): string {
  if (NEEDS_NO_ESCAPE.test(bytes)) return `"${bytes}"`;
  const text = textOf(bytes);
  const json = withoutMarkup(JSON.stringify(text));
  return bytesOf(text) === bytes ? json : json.replace(/\ufffd/g, escaped);
}

/** An item without JSON is left out. It yields an empty piece, so that no step is long. */
export function* jsonArray<T>(
  items: Iterable<T>,
  json: (item: T) => string | undefined,
): Iterable<string> {
  let separator = '';
  yield '[';
  for (const item of items) {
    const text = json(item);
    yield text === undefined ? '' : separator + text;
    if (text !== undefined) separator = ',';
  }
  yield ']';
}
