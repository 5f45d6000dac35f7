// The `prepack` script of every library: npm runs it in the library's folder.
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, ROOT, removeStaleOutput } from './workspace.js';

build(process.cwd());
removeStaleOutput(process.cwd());

// npm packs neither symbolic links nor files outside the package. Git ignores the copy.
const licence = join(ROOT, 'LICENSE');
if (!existsSync('LICENSE') || !readFileSync('LICENSE').equals(readFileSync(licence))) {
  copyFileSync(licence, 'LICENSE');
}
