// Gathers the generator's input, so that the repository's Markdown needs no front matter.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { PAGES, pageOf, ROOT, SITE } from './paths.js';

/** @type {(path: string, text: string) => void} */
export function writePage(path, text) {
  mkdirSync(dirname(join(PAGES, path)), { recursive: true });
  writeFileSync(join(PAGES, path), text);
}

/** @type {(page: string) => string} */
export const titleOf = (page) =>
  /^# (.*)/m.exec(readFileSync(join(PAGES, page), 'utf8'))?.[1]?.replaceAll('`', '') ?? page;

/** @type {(...patterns: string[]) => string[]} */
export function repositoryFiles(...patterns) {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '--', ...patterns];
  const files = execFileSync('git', list, { cwd: ROOT, encoding: 'utf8' }).split('\0');
  return files.filter((file) => file !== '' && existsSync(join(ROOT, file)));
}

/** These would crowd the users' pages out of the search results. */
const FOR_CONTRIBUTORS = /^(docs\/(internals|decisions|architecture)|tools|test|CONTRIBUTING)\b/;
const UNSEARCHED = '---\nsearch: false\n---\n';

export function gatherPages() {
  for (const file of repositoryFiles('*.md', 'docs', ':!.changeset')) {
    if (FOR_CONTRIBUTORS.test(file) && file.endsWith('.md'))
      writePage(pageOf(file), UNSEARCHED + readFileSync(join(ROOT, file), 'utf8'));
    else cpSync(join(ROOT, file), join(PAGES, pageOf(file)));
  }
  // A repository's host lists the files of a folder, and pages link to such lists.
  for (const entry of readdirSync(join(PAGES, 'docs'), { withFileTypes: true })) {
    const folder = `docs/${entry.name}`;
    if (!entry.isDirectory() || existsSync(join(PAGES, folder, 'index.md'))) continue;
    const items = readdirSync(join(PAGES, folder))
      .filter((file) => file.endsWith('.md'))
      .map((file) => `- [${titleOf(`${folder}/${file}`)}](${file})\n`);
    const title = entry.name.replace(/^./, (first) => first.toUpperCase());
    writePage(`${folder}/index.md`, `${UNSEARCHED}# ${title}\n\n${items.join('')}`);
  }
  // Mermaid's own bundle, because bundling it again is slow.
  const mermaid = join(SITE, 'node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js');
  cpSync(mermaid, join(PAGES, 'public/mermaid.js'));
}
