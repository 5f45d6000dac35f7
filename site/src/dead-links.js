// VitePress's own check misses anchors, the side bar and files that are not pages.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Parser } from 'htmlparser2';

const ORIGIN = 'http://site.invalid';

/**
 * Describes each link without a target, and each resource on another host.
 * @type {(folder: string, base?: string) => string[]}
 */
export function deadLinks(folder, base = '/') {
  const targets = new Set();
  /** @type {{ file: string, tag: string, url: URL }[]} */
  const links = [];
  for (const file of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    targets.add(base + file);
    if (!file.endsWith('.html')) continue;
    new Parser({
      onopentag(tag, { id, src, href = src }) {
        if (id) targets.add(`${base}${file}#${id}`);
        if (href) links.push({ file, tag, url: new URL(href, ORIGIN + base + file) });
      },
    }).end(readFileSync(join(folder, file), 'utf8'));
  }
  return links.flatMap(({ file, tag, url }) => {
    if (url.origin !== ORIGIN) {
      return tag === 'a' || url.protocol === 'data:' ? [] : `${file} loads ${url}`;
    }
    const target = decodeURIComponent(url.pathname.replace(/\/$/, '/index.html') + url.hash);
    return targets.has(target) ? [] : `${file} links to ${target}, which does not exist`;
  });
}
