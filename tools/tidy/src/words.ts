import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from './finding.ts';
import { KEPT_NAMES, type KeptNames } from './kept-names.ts';
import { listSources, PRODUCT } from './sources.ts';

/** Words that the docs do not use, each with the one that they do. */
const RETIRED: readonly (readonly [word: RegExp, instead: string])[] = [
  [/^doors?$/, 'adapter, server, protocol or port'],
  [/^faces?$/, 'mode'],
  [/^images?$/, 'checkpoint'],
  [/^barriers?$/, 'read index'],
  [/^(founding|founded|founders?|formation)$/, 'bootstrap or initial members'],
  [/^refound(ed|ing)?$/, 'force a new cluster'],
  [/^lenders?$/, 'repair responder'],
  [/^fitness$/, 'leader health'],
  [/^unhurried$/, 'deferred'],
  [/^twins?$/, 'in-memory implementation'],
  [/^rivals?$/, 'baseline'],
  [/^(standings?|sentry|sentries|spots?)$/, 'a word that says what it is'],
];

/** Aliases of released names. */
const EXEMPT = /\/src\/deprecated\.ts$/;
const WORD = /[A-Z]+(?![a-z])|[A-Z]?[a-z]+/g;

const escaped = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** Retired words in a file's path, names, strings and comments. `used` collects the kept names. */
export function checkWords(
  path: string,
  text: string,
  kept: KeptNames = KEPT_NAMES,
  used = new Set<string>(),
): Finding[] {
  if (!PRODUCT.test(path) || EXEMPT.test(path)) return [];
  const allowed = Object.entries(kept)
    .filter(([folder]) => path.startsWith(folder))
    .flatMap(([folder, names]) => names.map((name) => ({ folder, name })))
    .sort((a, b) => b.name.length - a.name.length)
    .map((one) => ({ ...one, pattern: new RegExp(`(?<!\\w)${escaped(one.name)}(?!\\w)`, 'g') }));
  return [path, ...text.split('\n')].flatMap((line, number) => {
    let rest = line;
    for (const { folder, name, pattern } of allowed) {
      if (!rest.includes(name)) continue;
      const without = rest.replace(pattern, ' ');
      if (without !== rest) used.add(`${folder} ${name}`);
      rest = without;
    }
    return (rest.match(WORD) ?? []).flatMap((word) =>
      RETIRED.filter(([retired]) => retired.test(word.toLowerCase())).map(([, instead]) => ({
        where: number === 0 ? path : `${path}:${number}`,
        why: `"${word}" is retired: write ${instead}`,
      })),
    );
  });
}

/** Also reports the kept names that no source uses any more. */
export function checkAllWords(root: string, kept: KeptNames = KEPT_NAMES): Finding[] {
  const used = new Set<string>();
  const findings = listSources(root).flatMap((path) =>
    checkWords(path, readFileSync(join(root, path), 'utf8'), kept, used),
  );
  const unused = Object.entries(kept)
    .flatMap(([folder, names]) => names.map((name) => `${folder} ${name}`))
    .filter((entry) => !used.has(entry));
  const where = 'tools/tidy/src/kept-names.ts';
  return [...findings, ...unused.map((entry) => ({ where, why: `${entry} is not used` }))];
}
