// Searches the built site's index without a browser, which would render 16 pages for each search.
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

/** VitePress's search box cuts off a longer text. */
const QUERY_LENGTH_MAX = 64;

/** Returns a function that lists the page of each result, best first. */
export async function openSearch(site: string): Promise<(words: string) => string[]> {
  const require = createRequire(join(site, 'node_modules/vitepress/package.json'));
  const { options, searchOptions } = require(join(site, 'src/search.js')).search.miniSearch;
  const chunks = join(site, 'dist/assets/chunks');
  const file = readdirSync(chunks).find((name) => name.startsWith('@localSearchIndexroot'))!;
  const index = require('minisearch').loadJSON(require(join(chunks, file)).default, {
    fields: ['title', 'titles', 'text'],
    searchOptions,
    ...options,
  });
  return (words) =>
    index
      .search(words.slice(0, QUERY_LENGTH_MAX))
      .map(({ id }: { id: string }) => id.replace(/^\/|(\.html)?#.*/g, ''));
}
