// npm run site:build [-- --base /PATH/]: builds site/dist, and fails on a dead link.
import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { build } from 'vitepress';
import { deadLinks } from './dead-links.js';
import { gatherPages } from './pages.js';
import { OUTPUT, PAGES, SITE } from './paths.js';
import { writeReferences } from './references.js';

const { base = '/' } = parseArgs({ options: { base: { type: 'string' } } }).values;
if (!/^\/([\w.-]+\/)*$/.test(base)) throw new Error('--base must be a path such as /manual/');

rmSync(PAGES, { recursive: true, force: true });
gatherPages();
await writeReferences();
await build(SITE, { base });
for (const fault of new Set(deadLinks(OUTPUT, base))) {
  console.error(fault);
  process.exitCode = 1;
}
