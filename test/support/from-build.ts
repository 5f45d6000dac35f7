// Vite loads a module several times slower than Node, and the simulator runs half as fast through
// it. So tests get the built file for each source file that they import, and Node loads that.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'vite';

const ROOT = join(import.meta.dirname, '../..');
const SOURCE = /\/((?:packages|tools|apps)\/[^/]+)\/src\/(.*)\.ts$/;

export const fromBuild: Plugin = {
  name: 'from build',
  enforce: 'pre',
  async resolveId(id, importer) {
    if (!id.startsWith('.') || !id.includes('/src/')) return undefined;
    const built = (await this.resolve(id, importer))?.id.replace(SOURCE, '/$1/dist/$2.js');
    // The console has no built file for each source file.
    return built !== undefined && existsSync(built) ? built : undefined;
  },
};

/** Brings the build up to date, so that no test runs old code. */
export default function setup(): void {
  execFileSync(join(ROOT, 'node_modules/.bin/tsc'), ['-b'], { cwd: ROOT, stdio: 'inherit' });
}
