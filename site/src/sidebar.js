// The side bar is the manual's index, docs/README.md, and the generated references.
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { pageAt } from './links.js';
import { titleOf } from './pages.js';
import { PAGES } from './paths.js';

/** @typedef {import('vitepress').DefaultTheme.SidebarItem} Item */

/** @type {(page: string, text?: string) => Item} */
const itemOf = (page, text = titleOf(page)) => ({
  text,
  link: `/${page.replace(/index\.md$/, '')}`,
});

/**
 * The links of a sentence have no complete labels, so they take their pages' titles.
 * @type {(line: string) => Item[]}
 */
function itemsIn(line) {
  const links = [...line.matchAll(/\[(.+?)\]\((.+?)\)/g)];
  return links.map(([, text, target = '']) => {
    const page = pageAt(posix.join('docs', target));
    if (page === undefined) throw new Error(`docs/README.md links to ${target}, which is no page`);
    return itemOf(page, links.length === 1 ? text : undefined);
  });
}

/** @returns {Item[]} */
export function sidebar() {
  const sections = readFileSync(join(PAGES, 'docs/index.md'), 'utf8').split(/^## /m).slice(1);
  const groups = sections.map((section, at) => {
    const [text = '', ...lines] = section.split('\n');
    return { text, collapsed: at > 0, items: lines.flatMap(itemsIn) };
  });
  const items = readdirSync(join(PAGES, 'api')).map((file) => itemOf(`api/${file}`));
  return groups.toSpliced(-1, 0, { text: 'API reference', collapsed: true, items });
}
