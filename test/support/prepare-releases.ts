// Builds the releases that the tests of `.ci/run` start, and bundles their commands as this one is.
// Otherwise several test files would build the same release at the same time. A test that starts
// another release builds it by itself.
import { copyFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bundle } from '../../scripts/bundle.js';
import { bundledMain, PREVIOUS, previousBuild, RELEASES } from './previous-build.ts';

const here = (path: string): string => join(import.meta.dirname, path);

/** Gives a release's main.js the exports of today's run.js. */
const asEntry = (source: string): string =>
  `${source.replace(/^(?!#!|import )/m, 'export async function run() {\n')}\n}
  export const preload = () => import('./commands/serve.js');`;

const STARTED = ['0.3.0', '0.4.0', PREVIOUS];

for (const release of RELEASES.filter(({ version }) => STARTED.includes(version))) {
  const { main, missing } = previousBuild(release);
  if (main === undefined) throw new Error(missing);
  const bundled = bundledMain(main);
  if (bundled === main) continue;
  const directory = dirname(bundled);
  mkdirSync(directory, { recursive: true });
  const run = join(main, '../run.js');
  await bundle(existsSync(run) ? run : main, join(directory, 'bundle'), (path, source) =>
    path === main ? asEntry(source) : source,
  );
  copyFileSync(here('../../apps/lockstep/dist/main.js'), join(directory, 'loader.js'));
  copyFileSync(here('optimize-later.js'), join(directory, 'optimize-later.js'));
  const later = "if (process.argv[2] === 'serve') await import('./optimize-later.js');";
  const isV8Eleven = process.versions.v8.startsWith('11.');
  writeFileSync(bundled, `await import('./loader.js');\n${isV8Eleven ? later : ''}`);
}
