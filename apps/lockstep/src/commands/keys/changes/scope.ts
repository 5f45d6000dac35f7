import { printable } from '@lockstep/model';
import type { KeyOptions } from '../keys.ts';

export interface ScopeFlags extends KeyOptions {
  readonly prefix?: true;
}

export const PREFIX_HINT = 'For the keys that begin with this name, add --prefix.';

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
