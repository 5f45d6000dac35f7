import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface Declaration {
  readonly name: string;
  readonly isValue: boolean;
  readonly isType: boolean;
  /** Type parameters without a default. */
  readonly parameters: number;
}

const DECLARED =
  /^export (?:\w+ )*?(const|let|function|class|interface|type|\* as)\*? (\w+)(<.*)?/gm;
const LISTED = /^export (type )?(?:\*(?= from '\.)|\{([^}]*)\})(?: from '([^']*)')?;/gm;
const COMMENT = /^ *(?:\/\*.*?\*\/|\/\/[^\n]*)/gms;

function requiredParameters(text = ''): number {
  let depth = 0;
  let outer = '';
  for (const character of text.replaceAll('=>', '')) {
    if ('>])}'.includes(character) && --depth === 0) break;
    if (depth === 1) outer += character;
    if ('<[({'.includes(character)) depth++;
  }
  return outer.split(',').filter((one) => one !== '' && !one.includes('=')).length;
}

/** What a source or declaration file exports, as Biome and tsc write such files. */
export function exportsOf(file: string): Declaration[] {
  const text = readFileSync(file, 'utf8').replace(COMMENT, '');
  const unknown = /^export .*/m.exec(text.replace(DECLARED, '').replace(LISTED, ''));
  if (unknown !== null) throw new Error(`${file}: cannot list the names of "${unknown[0]}"`);
  const ending = file.endsWith('.d.ts') ? '.d.ts' : '.ts';
  const found: Declaration[] = [];
  for (const [, kind, name = '', rest] of text.matchAll(DECLARED)) {
    const isValue = kind !== 'interface' && kind !== 'type';
    const isType = !isValue || kind === 'class';
    found.push({ name, isValue, isType, parameters: isType ? requiredParameters(rest) : 0 });
  }
  for (const [, typesOnly, list, from] of text.matchAll(LISTED)) {
    const all = from?.startsWith('.')
      ? exportsOf(join(dirname(file), from.replace(/\.[jt]s$/, ending)))
      : [];
    const items = list?.split(',').map((item) => item.trim()) ?? all.map(({ name }) => name);
    for (const item of new Set(items.filter(Boolean))) {
      const [, typeOnly, name = '', alias = name] = /^(type )?(\w+)(?: as (\w+))?$/.exec(item)!;
      const declared = all.filter((one) => one.name === name);
      // Declared in another package, or exported apart from its declaration.
      if (declared.length === 0)
        declared.push({ name, isValue: false, isType: false, parameters: 0 });
      for (const one of declared) {
        found.push({ ...one, name: alias, isValue: one.isValue && !typeOnly && !typesOnly });
      }
    }
  }
  return found;
}
