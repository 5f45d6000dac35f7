// Any client can write the keys of jobs and groups, so every value is checked when it is read.
import { type ByteString, utf8Text } from '@lockstep/model';
import type { Stored, Write } from '../store.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** The last time that a `Date` can hold, less the longest way to a next due time. */
export const NUMBER_MAX = 8e15;

/** Marks the keys that the controller may delete by itself. */
export const FORMAT = 'lockstep/1';

export const isCount = (value: unknown, max: number = NUMBER_MAX): value is number =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max;

export const countOf = (value: unknown): number | undefined => (isCount(value) ? value : undefined);

export const textOf = (value: unknown, lengthMax = 500): string | undefined =>
  typeof value === 'string' ? value.slice(0, lengthMax) : undefined;

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** Undefined unless the bytes are a JSON object. */
export function parse(bytes: Uint8Array | undefined): Fields | undefined {
  if (bytes === undefined) return undefined;
  try {
    const value: unknown = JSON.parse(utf8Text(bytes));
    return isFields(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Undefined unless the value has the controller's mark. */
export function parseMarked(stored: Stored | undefined): Fields | undefined {
  const fields = parse(stored?.value);
  return fields?.format === FORMAT ? fields : undefined;
}

/** The write that gives a key this value, if it has another. Undefined deletes the key. */
export function update(
  key: ByteString,
  stored: Stored | undefined,
  value: object | undefined,
  lease = 0n,
): Write[] {
  const text = value && JSON.stringify(value);
  return text === (stored && utf8Text(stored.value)) ? [] : [{ key, text, lease }];
}
