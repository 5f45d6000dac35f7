import { createHash } from 'node:crypto';

/** A resource's name as a string. Numeric ids are accepted; `undefined` and objects are not. */
export function resourceName(name: unknown): string {
  if (['string', 'number', 'bigint'].includes(typeof name)) return String(name);
  throw new TypeError(`The name of a resource must be a string, not ${typeof name}`);
}

/** Shortens a name that is too long to store to a printable prefix and a hash. */
export function hashedName(name: string): string {
  const start = name.slice(0, 64).replace(/[^\w-]/g, '_');
  return `${start}#${createHash('sha256').update(name).digest('hex')}`;
}
