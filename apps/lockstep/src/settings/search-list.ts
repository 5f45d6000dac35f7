// Node.js applies the resolver's search list only to addresses. etcd applies it to SRV records too.
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';

const CONFIG = '/etc/resolv.conf';

/** The full names that `name` may stand for, in the order of resolv.conf(5). */
export function searchedNames(name: string): string[] {
  if (name.endsWith('.')) return [name];
  const { LOCALDOMAIN, RES_OPTIONS = '' } = process.env;
  const file = existsSync(CONFIG) ? readFileSync(CONFIG, 'utf8') : '';
  // The last setting takes precedence.
  const text = `${file.replace(/[#;].*/g, '')}\noptions ${RES_OPTIONS}`;
  const last = (pattern: RegExp): string | undefined => [...text.matchAll(pattern)].at(-1)?.[1];
  const list =
    LOCALDOMAIN ?? last(/^(?:search|domain)\b(.*)/gm) ?? hostname().replace(/^[^.]*/, '');
  const domains = list.split(/\s+/).map((domain) => domain.replace(/^\.|\.$/g, ''));
  const completed = domains.filter((domain) => domain !== '').map((domain) => `${name}.${domain}`);
  const dots = name.split('.').length - 1;
  return dots >= Number(last(/\bndots:(\d+)/g) ?? 1) ? [name, ...completed] : [...completed, name];
}
