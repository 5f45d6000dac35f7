import { printable } from '@lockstep/model';
import { shellWord } from '../../../client/output.ts';
import type { KeyOptions } from '../keys.ts';

export interface ScopeFlags extends KeyOptions {
  readonly prefix?: true;
}

/** Not --prefix, with which `/app` would include `/apple`. */
export const FOLDER_HINT = 'For the keys in a folder, end the name with its / or :.';

/** The member reads `\x09` in a name as that byte. It would not read `\t` as a tab. */
const typable = (character: string): string =>
  printable(character) === character
    ? character
    : Buffer.from(character).toString('hex').replace(/../g, '\\x$&');

/** The last words of a suggested command that names these keys. */
export function scopeWords(name: string, { protocol, prefix }: ScopeFlags): string {
  const words = [
    protocol && `--protocol ${protocol}`,
    prefix && '--prefix',
    /(^| )-/.test(name) && '--',
    shellWord([...name].map(typable).join('')),
  ];
  return words.filter(Boolean).join(' ');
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
