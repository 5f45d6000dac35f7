import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import type { Finding } from './finding.ts';
import { LAYERS } from './layers.ts';
import { listSources } from './sources.ts';

const CYCLE_FILES_MAX = 8;
const FOLDER_FILES_MAX = 50;
const RELATIVE_IMPORT = /\b(?:from |import\(|import )'(\.[^']+)'/g;

/** Each source file with the files of its own package that it imports, types included. */
export type Imports = ReadonlyMap<string, readonly string[]>;

export function importsOf(path: string, text: string): string[] {
  const specifiers = [...text.matchAll(RELATIVE_IMPORT)].map((match) => match[1]!);
  return specifiers.map((specifier) => posix.join(posix.dirname(path), specifier));
}

export function readImports(root: string): Imports {
  const paths = listSources(root).filter((path) => path.split('/')[2] === 'src');
  return new Map(
    paths.map((path) => [path, importsOf(path, readFileSync(join(root, path), 'utf8'))]),
  );
}

/** Imports that go against the layers, large import cycles and crowded folders. */
export function checkStructure(imports: Imports): Finding[] {
  const layers = [...imports].flatMap(([path, targets]) => checkLayers(path, targets));
  return [...layers, ...checkCycles(imports), ...checkFolders(imports)];
}

/** `packages/raft/src/a/b.ts` is the entry `a` of the package `packages/raft`. */
function placeOf(path: string): { home: string; entry: string } {
  const [group, name, , entry = ''] = path.split('/');
  return { home: `${group}/${name}`, entry };
}

function checkLayers(path: string, targets: readonly string[]): Finding[] {
  const { home, entry } = placeOf(path);
  const layers = LAYERS[home]?.split(' ') ?? [];
  const rankOf = (name: string): number =>
    layers.includes(name) ? layers.indexOf(name) : layers.length;
  const whys: string[] = [];
  const isLayered = layers.length > 0 || home.startsWith('packages/adapter-');
  if (isLayered && !/\.tsx?$/.test(entry) && !layers.includes(entry)) {
    whys.push(`${entry}/ is missing from the table in tools/tidy/src/layers.ts`);
  }
  for (const target of targets) {
    const theirs = placeOf(target).entry;
    // Entry points re-export the former names, which include those of test helpers.
    if (theirs === 'deprecated.ts' && path.endsWith('/index.ts')) continue;
    if (theirs === 'testing' && !['testing', 'index.ts', 'deprecated.ts'].includes(entry)) {
      whys.push(`imports ${target}, which is for tests`);
    } else if (rankOf(theirs) > rankOf(entry)) {
      whys.push(`imports ${target}, of a higher layer`);
    }
  }
  return whys.map((why) => ({ where: path, why }));
}

function checkCycles(imports: Imports): Finding[] {
  const reach = new Map([...imports.keys()].map((path) => [path, reachedFrom(path, imports)]));
  return [...reach].flatMap(([path, reached]) => {
    const cycle = [...reached].filter((other) => reach.get(other)?.has(path)).sort();
    if (cycle.length <= CYCLE_FILES_MAX || cycle[0] !== path) return [];
    return { where: path, why: `import cycle of ${cycle.length} files: ${cycle.join(' ')}` };
  });
}

function reachedFrom(start: string, imports: Imports): Set<string> {
  const reached = new Set(imports.get(start));
  for (const path of reached) for (const target of imports.get(path) ?? []) reached.add(target);
  return reached;
}

function checkFolders(imports: Imports): Finding[] {
  const counts = new Map<string, number>();
  for (const path of imports.keys()) {
    const folder = posix.dirname(path);
    counts.set(folder, (counts.get(folder) ?? 0) + 1);
  }
  return [...counts]
    .filter(([, count]) => count > FOLDER_FILES_MAX)
    .map(([where, count]) => ({ where, why: `${count} source files; group them into layers` }));
}
