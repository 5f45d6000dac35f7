import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const APP = fileURLToPath(new URL('../../apps/lockstep', import.meta.url));

/** A copy of the shipped command with bugs. Each pattern must match once in its bundle. */
export function faultyBuild(patches: readonly (readonly [RegExp, string])[]): {
  readonly main: string;
  remove(): void;
} {
  const root = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  const app = join(root, 'apps/lockstep');
  for (const name of ['node_modules', 'packages'])
    symlinkSync(join(APP, '../..', name), join(root, name));
  for (const name of ['package.json', 'dist/main.js', 'dist/bundle']) {
    cpSync(join(APP, name), join(app, name), { recursive: true });
  }
  // Threads load their modules from here.
  symlinkSync(join(APP, 'dist/client'), join(app, 'dist/client'));
  const bundle = join(app, 'dist/bundle/lockstep.js');
  let source = readFileSync(bundle, 'latin1');
  for (const [pattern, replacement] of patches) {
    const count = source.match(new RegExp(pattern, 'g'))?.length ?? 0;
    if (count !== 1) throw new Error(`${pattern} matches ${count} times in the bundle`);
    source = source.replace(pattern, replacement);
  }
  writeFileSync(bundle, source, 'latin1');
  return { main: join(app, 'dist/main.js'), remove: () => rmSync(root, { recursive: true }) };
}
