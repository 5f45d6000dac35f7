// Each release freezes its exports, so a new public name needs a reader: its package's README.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportsOf } from './declarations.ts';
import type { Finding } from './finding.ts';

/** By entry point: the released names that no README has to mention. The list may only shrink. */
const RELEASED = 'tools/tidy/released-names.json';

interface Manifest {
  readonly exports: Readonly<Record<string, { readonly '@lockstep/source': string }>>;
}

/** Whether a key of `exports` in a package.json is only for Lockstep's own packages. */
export const isInternalEntry = (path: string): boolean => /^\.\/internal(\/|$)/.test(path);

/** Words in prose do not count: `Lock` may begin a sentence. */
const wordsInCode = (markdown: string): Set<string> =>
  new Set((markdown.match(/```.*?```|`[^`]*`/gs) ?? []).join().match(/\w+/g));

export function checkPublicNames(root: string): Finding[] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const released = JSON.parse(read(RELEASED)) as Record<string, string>;
  return readdirSync(join(root, 'packages')).flatMap((folder) => {
    const home = `packages/${folder}`;
    const mentioned = wordsInCode(read(`${home}/README.md`));
    const { exports } = JSON.parse(read(`${home}/package.json`)) as Manifest;
    return Object.entries(exports).flatMap(([path, files]) => {
      if (isInternalEntry(path)) return [];
      const where = home + files['@lockstep/source'].slice(1);
      const exempt = released[folder + path.slice(1)]?.split(' ') ?? [];
      return [...new Set(exportsOf(join(root, where)).map(({ name }) => name))]
        .filter((name) => !mentioned.has(name) && !exempt.includes(name))
        .map((name) => ({
          where,
          why: `${name} is public: describe it in the README, or export it from ./internal`,
        }));
    });
  });
}
