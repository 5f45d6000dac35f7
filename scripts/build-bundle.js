// Bundles the compiled command, unless the bundle is newer than all that it is made from.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { bundle, CACHE, cacheCode } from './bundle.js';
import { APP, changedAt, ROOT } from './workspace.js';

const directory = join(APP, 'dist', 'bundle');
const packages = readdirSync(join(ROOT, 'packages')).map((name) => join(ROOT, 'packages', name));
const inputs = [
  // npm writes this file whenever it installs.
  join(ROOT, 'node_modules', '.package-lock.json'),
  ...['bundle.js', 'cache-code.js', 'compact.js', 'constants.js', 'rewrites.js'].map((name) =>
    join(ROOT, 'scripts', name),
  ),
  // tsc writes this file whenever it compiles a package.
  ...[APP, ...packages].map((folder) => join(folder, 'dist', '.tsbuildinfo')),
];
const builtAt = changedAt(join(directory, 'lockstep.js'));

if (inputs.some((path) => changedAt(path) >= builtAt)) {
  await bundle(join(APP, 'dist', 'run.js'), directory);
} else if (!existsSync(join(directory, CACHE))) cacheCode(directory);
