// Builds the releases that `npm run test:all` runs, and bundles their commands. `.ci/run` does this
// once beforehand; otherwise several test files would build the same release at the same time.
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { bundle } from './bundle.ts';
import { bundledMain, previousBuild, RELEASES } from './previous-build.ts';

const run = RELEASES.filter((release) => release === RELEASES.at(-1) || release.featureLevel === 3);
for (const release of run) {
  const { main, missing } = previousBuild(release);
  if (main === undefined) throw new Error(missing);
  const bundled = bundledMain(main);
  if (bundled === main) continue;
  mkdirSync(dirname(bundled), { recursive: true });
  await bundle(main, dirname(bundled));
}
