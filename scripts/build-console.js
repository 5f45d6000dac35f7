// Builds apps/console into static files, unless they are newer than every source. Running members
// read those files, so a build with nothing to do must leave them alone.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CONSOLE, ROOT } from './workspace.js';

/** @type {(path: string) => number} */
const changedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

const source = join(CONSOLE, 'src');
const inputs = [
  join(ROOT, 'package-lock.json'),
  ...['src', 'index.html', 'vite.config.js'].map((name) => join(CONSOLE, name)),
  ...readdirSync(source, { recursive: true, encoding: 'utf8' }).map((name) => join(source, name)),
];
const builtAt = changedAt(join(CONSOLE, 'dist', 'index.html'));

if (inputs.some((path) => changedAt(path) >= builtAt)) {
  const { build } = await import('vite');
  await build({ root: CONSOLE, logLevel: 'warn' });
}
