// Builds apps/console into static files, unless they are newer than every source. Running members
// read those files, so a build with nothing to do must leave them alone.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { CONSOLE, changedAt, ROOT } from './workspace.js';

const source = join(CONSOLE, 'src');
const inputs = [
  join(ROOT, 'package-lock.json'),
  join(ROOT, 'packages/model/src/names.ts'),
  ...['src', 'index.html', 'vite.config.js'].map((name) => join(CONSOLE, name)),
  ...readdirSync(source, { recursive: true, encoding: 'utf8' }).map((name) => join(source, name)),
];
const builtAt = changedAt(join(CONSOLE, 'dist', 'index.html'));

if (inputs.some((path) => changedAt(path) >= builtAt)) {
  const { build } = await import('vite');
  await build({ root: CONSOLE, logLevel: 'warn' });
}
