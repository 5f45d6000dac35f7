// Builds the releases that the tests of `.ci/run` start, and bundles their commands as this one is.
// Otherwise several test files would build the same release at the same time. A test that starts
// another release builds it by itself.
import { copyFileSync, existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bundle } from '../../scripts/bundle.js';
import { bundledMain, PREVIOUS, previousBuild, RELEASES } from './previous-build.ts';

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
  copyFileSync(join(import.meta.dirname, '../../apps/lockstep/dist/main.js'), bundled);
}
