import { existsSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { extractRelease, type Release } from '../../support/previous-build.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** Fills `directory` with the release's tests and helpers, and links to this build's product. */
export function makeTree(release: Release, directory: string): void {
  extractRelease(release, directory);
  const product = ['packages', 'apps']
    .flatMap((parent) => readdirSync(join(directory, parent)).map((name) => join(parent, name)))
    .flatMap((home) => ['src', 'dist', 'node_modules'].map((folder) => join(home, folder)));
  for (const path of [...product, 'node_modules', 'test/node_modules']) {
    rmSync(join(directory, path), { recursive: true, force: true });
    if (existsSync(join(ROOT, path))) symlinkSync(join(ROOT, path), join(directory, path));
  }
}
