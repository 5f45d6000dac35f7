// A test file says when it runs, in lines such as `// @module-tag release` at its top.
// Vitest's own `--tags-filter` would load every file to skip its tests, so `--mode` chooses whole
// files here. This file is JavaScript because nx reads it too.
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

/** @typedef {{ file: string, project: string, tags: string[] }} TestFile */

const ROOT = join(import.meta.dirname, '../..');

/** A file has one tier. The default is `quick` for a unit test, and `change` for any other. */
const TIERS = {
  quick: 'Runs in `npm test`. It needs only Node.js, and skips nothing.',
  change: 'Runs in `.ci/run`.',
  release: 'Runs in `.ci/all`, because it costs much and rarely breaks.',
  alone: 'Runs in `.ci/all` by itself, because a busy machine would spoil its verdict.',
  search: 'Runs in `.ci/long`, which sets LOCKSTEP_LONG=1.',
};

export const TAGS = {
  ...TIERS,
  manual: "Runs the manual's programs. `.ci/all` repeats it with those of the last release.",
  system: 'Starts processes, or changes its own, although it is in a package.',
  first: 'Takes long, so it starts first.',
};

/**
 * All test files in a folder of the repository, relative to the repository.
 * @type {(folder: string) => string[]}
 */
const testFiles = (folder) =>
  readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !/^(\..*|node_modules|dist)$/.test(name))
    .flatMap((entry) => {
      const path = posix.join(folder, entry.name);
      if (entry.isDirectory()) return testFiles(path);
      return path.endsWith('.test.ts') ? [path] : [];
    });

/** @type {(tag: string, place: string) => string} */
function known(tag, place) {
  if (Object.hasOwn(TAGS, tag)) return tag;
  throw new Error(`${place} has the tag '${tag}'; use one of: ${Object.keys(TAGS).join(', ')}`);
}

/** @type {(file: string, tags: string[]) => string} */
function projectOf(file, tags) {
  if (file.startsWith('tools/simulator/test/')) return 'simulation';
  if (/^test\/(chaos|memory)\//.test(file)) return 'load';
  if (file.startsWith('test/interop/')) return 'interop';
  return file.startsWith('test/') || tags.includes('system') ? 'system' : 'unit';
}

/** @type {(file: string) => TestFile} */
function describeFile(file) {
  const lines = readFileSync(join(ROOT, file), 'utf8').matchAll(/^\/\/ @module-tag (.*)/gm);
  const tags = [...lines].map(([, tag = '']) => known(tag, file));
  const project = projectOf(file, tags);
  const tiers = tags.filter((tag) => tag in TIERS);
  if (tiers.length > 1) throw new Error(`${file} has the tiers ${tiers.join(' and ')}; keep one`);
  if (tiers.length === 0) tags.push(project === 'unit' ? 'quick' : 'change');
  return { file, project, tags };
}

/** @type {TestFile[] | undefined} */
let all;

/**
 * The files that have a tag. Vitest's default mode, `test`, has all files.
 * @type {(mode: string) => TestFile[]}
 */
export function filesOf(mode) {
  all ??= testFiles('').map(describeFile);
  if (mode === 'test') return all;
  known(mode, '--mode');
  return all.filter(({ tags }) => tags.includes(mode));
}
