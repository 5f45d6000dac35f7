// Runtime checks of arguments, because callers may not use TypeScript.
import { inspect } from 'node:util';

/** The longest delay of a Node.js timer. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

export function checkText(what: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw new TypeError(`${what} must be a string, not ${inspect(value)}`);
}

/** Lone surrogates are refused: UTF-8 would turn different names into the same key. */
export function checkName(what: string, value: unknown): string {
  const name = checkText(what, value);
  if (name !== '' && !/\p{Surrogate}/u.test(name)) return name;
  throw new TypeError(`${what} must be non-empty, well-formed text, not ${inspect(name)}`);
}

export function checkFlag(what: string, value: unknown): boolean {
  if (typeof value === 'boolean') return value;
  throw new TypeError(`${what} must be true or false, not ${inspect(value)}`);
}

export function checkMs(what: string, value: unknown, min: number, max = TIMER_MS_MAX): number {
  if (typeof value === 'number' && value >= min && value <= max) return value;
  const range = max === Infinity ? `${min} or more` : `from ${min} to ${max}`;
  throw new RangeError(`${what} must be a number of milliseconds, ${range}, not ${inspect(value)}`);
}

/** A misspelled option must not silently leave a default in place. */
export function checkOptions(options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new TypeError(`Options must be an object with any of: ${known.join(', ')}`);
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new TypeError(`Unknown option ${inspect(unknown)}; use any of: ${known.join(', ')}`);
}
