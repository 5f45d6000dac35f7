import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The sorted names of all coverage probes in the packages' sources, or none without sources. A
 * probe's name must be a string literal for this search to find it.
 */
export function probeCatalogue(root: string): string[] {
  const names = new Set<string>();
  const packages = join(root, 'packages');
  if (!existsSync(packages)) return [];
  for (const name of readdirSync(packages)) {
    const sources = join(packages, name, 'src');
    if (!existsSync(sources)) continue;
    for (const file of readdirSync(sources, { recursive: true, encoding: 'utf8' })) {
      if (!file.endsWith('.ts')) continue;
      const text = readFileSync(join(sources, file), 'utf8');
      for (const match of text.matchAll(/\bprobe\(\s*'([^']+)'/g)) names.add(match[1]!);
    }
  }
  return [...names].sort();
}
