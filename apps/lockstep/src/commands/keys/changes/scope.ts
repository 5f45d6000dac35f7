import { printable } from '@lockstep/model';
import { commandLine, named } from '@lockstep/model/names';
import type { KeyOptions } from '../keys.ts';

export interface ScopeFlags extends KeyOptions {
  readonly prefix?: true;
}

/** Not --prefix, with which `/app` would include `/apple`. */
export const FOLDER_HINT = 'For the keys in a folder, end the name with its / or :.';

/** The last words of a suggested command that names these keys. */
export function scopeWords(name: string, { protocol, prefix }: ScopeFlags): string {
  const flags = [protocol && `--protocol ${protocol}`, prefix && '--prefix'];
  return commandLine`${flags.flatMap((flag) => flag || [])} ${named(name)}`;
}

export function warn({ warning }: { readonly warning?: string }): void {
  if (warning !== undefined) console.error(printable(`lockstep: ${warning}`));
}

export function scopeOf(
  name: string,
  { protocol, prefix }: ScopeFlags,
): Record<string, string | undefined> {
  return prefix || /[/:*]$/.test(name)
    ? { protocol, prefix: name.replace(/\*$/, '') }
    : { protocol, key: name };
}
