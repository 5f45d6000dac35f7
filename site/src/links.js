// Turns links between the repository's files into links within the site.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { repositoryFiles, writePage } from './pages.js';
import { PAGES, pageOf, ROOT } from './paths.js';

/** Links to these files lead to the reference that is generated from them. */
const TYPES = /^packages\/(\w+)\/src\/(?:\w+\/)?api\.ts$/;

/** @type {(path: string) => string | undefined} */
export const pageAt = (path) =>
  [pageOf(path), posix.join(path, 'index.md'), path.replace(TYPES, 'api/$1.md')].find(
    (page) => page.endsWith('.md') && existsSync(join(PAGES, page)),
  );

/**
 * A linked source file becomes a text file of the site, and a folder the list of its files.
 * @type {(path: string) => string | undefined}
 */
function publishSource(path) {
  // No file that git ignores is published.
  const files = repositoryFiles(`:(literal)${path}`);
  if (files.length === 0) return undefined;
  const source = join(ROOT, path);
  const text = statSync(source).isFile() ? readFileSync(source, 'utf8') : files.join('\n');
  const copy = `source/${path.replace(/^\.|\/$/g, '')}.txt`;
  // The byte order mark makes browsers read UTF-8, whatever the server says.
  writePage(`public/${copy}`, `\uFEFF${text}`);
  return copy;
}

/** @param {import('vitepress').MarkdownRenderer} md */
export function repositoryLinks(md) {
  /** @type {Map<string, string | undefined>} */
  const targets = new Map();
  md.core.ruler.push('repository-links', ({ tokens, env }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const [, file, hash] = /^([^:#]+)(#.*|)$/.exec(token.attrGet('href') ?? '') ?? [];
      if (file === undefined) continue;
      const path = posix.join(posix.dirname(env.relativePath), file);
      if (!targets.has(path)) targets.set(path, pageAt(path) ?? publishSource(path));
      if (targets.get(path)) token.attrSet('href', `/${targets.get(path)}${hash}`);
    }
  });
}
