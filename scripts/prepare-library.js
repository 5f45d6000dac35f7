// The `prepack` script of every library: npm runs it in the library's folder.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build, ROOT, readManifest, removeStaleOutput } from './workspace.js';

/**
 * Leaves a current file alone, because another `npm pack` may be reading it.
 * @type {(path: string, text: string) => void}
 */
function update(path, text) {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** @type {(directory: string) => string[]} */
const codeIn = (directory) =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /\.[jt]s$/.test(file),
  );

/**
 * For loaders that cannot `require` an ES module, such as Jest's. Node.js itself follows the
 * condition `module-sync`, so that `require` and `import` give it the same classes.
 */
async function writeCommonJs() {
  const { transform } = await import('esbuild');
  update('cjs/package.json', '{ "type": "commonjs" }\n');
  for (const file of codeIn('cjs')) if (!existsSync(join('dist', file))) rmSync(join('cjs', file));
  for (const file of codeIn('dist')) {
    const text = readFileSync(join('dist', file), 'utf8').replace(/^\/\/# sourceMap.*/m, '');
    const isScript = file.endsWith('.js');
    const options = /** @type {const} */ ({ format: 'cjs', banner: "'use strict';" });
    update(join('cjs', file), isScript ? (await transform(text, options)).code : text);
  }
}

build(process.cwd());
removeStaleOutput(process.cwd());
if (readManifest('.').files?.includes('cjs')) await writeCommonJs();

// npm packs neither symbolic links nor files outside the package. Git ignores the copy.
update('LICENSE', readFileSync(join(ROOT, 'LICENSE'), 'utf8'));
