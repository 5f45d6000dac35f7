/** Splits a body into JSON requests, and preserves numbers that a double would round. */

/** The input is not a valid JSON form of the message. `message` names the field. */
export class JsonFormatError extends Error {
  override name = 'JsonFormatError';
}

const code = (character: string): number => character.charCodeAt(0);
const [QUOTE, BACKSLASH] = [code('"'), code('\\')];
const [OPEN, CLOSE] = [code('{'), code('}')];
const SPACES = [...' \t\r\n'].map(code);

/**
 * Cuts a stream of bytes into JSON objects, which follow each other with or without white space.
 */
export class JsonSplitter {
  readonly #chunks: Buffer[] = [];
  /** The start of the current object. */
  #parts: Buffer[] = [];
  #partsBytes = 0;
  #depth = 0;
  #inString = false;
  #isEscaped = false;

  /** Bytes of the object that has begun and not ended. */
  get incompleteBytes(): number {
    return this.#partsBytes;
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
  }

  /** The next object, or undefined when more bytes are needed. Throws JsonFormatError. */
  next(): Buffer | undefined {
    for (let chunk = this.#chunks.shift(); chunk !== undefined; chunk = this.#chunks.shift()) {
      const start = this.#depth === 0 ? startOfObject(chunk) : 0;
      const end = this.#findEnd(chunk, start);
      if (end === undefined) {
        if (start < chunk.length) this.#parts.push(chunk.subarray(start));
        this.#partsBytes += chunk.length - start;
        continue;
      }
      if (end < chunk.length) this.#chunks.unshift(chunk.subarray(end));
      const object = Buffer.concat([...this.#parts, chunk.subarray(start, end)]);
      this.#parts = [];
      this.#partsBytes = 0;
      return object;
    }
    return undefined;
  }

  #findEnd(chunk: Buffer, start: number): number | undefined {
    for (let at = start; at < chunk.length; at++) {
      const byte = chunk[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#inString = !this.#inString;
      else if (this.#inString) this.#isEscaped = byte === BACKSLASH;
      else if (byte === OPEN) this.#depth += 1;
      else if (byte === CLOSE && --this.#depth === 0) return at + 1;
    }
    return undefined;
  }
}

function startOfObject(chunk: Buffer): number {
  let at = 0;
  while (at < chunk.length && SPACES.includes(chunk[at]!)) at += 1;
  if (at === chunk.length || chunk[at] === OPEN) return at;
  throw new JsonFormatError('a request must be a JSON object');
}

/** Every nested value follows one of these, so their count bounds the number of values. */
const BEFORE_VALUES = [',', '[', '{'];

/**
 * Parses a text of at most `valuesMax` values. A number that JSON.parse might round is kept as
 * written: see `numberText`. Throws JsonFormatError or SyntaxError.
 */
export function parseJson(text: string, valuesMax: number): unknown {
  let left = valuesMax;
  for (const mark of BEFORE_VALUES) {
    for (let at = text.indexOf(mark); at >= 0; at = text.indexOf(mark, at + 1)) {
      if (--left >= 0) continue;
      throw new JsonFormatError(
        `more than ${valuesMax} values in one request; split it, or raise --max-txn-ops`,
      );
    }
  }
  // A reviver is several times slower, and recurses.
  if (!MAY_ROUND.test(text)) return JSON.parse(text);
  try {
    return JSON.parse(text, keepDigits);
  } catch (error) {
    throw error instanceof RangeError
      ? new JsonFormatError('a request is nested too deeply')
      : error;
  }
}

const MAY_ROUND = /[:,[]\s*-?(\d{16}|\d+[.eE])/;

class WrittenNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

const keepDigits = (_key: string, value: unknown, context?: { source: string }): unknown =>
  typeof value === 'number' ? new WrittenNumber(context!.source) : value;

/** The digits of a value of `parseJson` that was a number; undefined for any other value. */
export function numberText(value: unknown): string | undefined {
  if (typeof value === 'number') return String(value);
  return value instanceof WrittenNumber ? value.text : undefined;
}
