// Makes the files that apps/lockstep/src/main.ts loads: the command as one script, the origin of
// each of its lines, and V8's code cache for it.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compact } from './compact.js';
import { withConstants } from './constants.js';

/** These load files of their own by path. */
const UNBUNDLED = ['classic-level', '@grpc/grpc-js', 'msgpackr-extract'];
/** Few members load these. They are loaded with `require`, so none may be an ES module. */
const LOADED_LATER = ['@aws-sdk/client-s3', '@smithy/core'];

/** The globals `Buffer` and `process` are getters, which V8 would call at each use. */
const OPENING =
  "(function (module, require, __createRequire, __mainUrl) {'use strict';" +
  'const { Buffer, process } = globalThis;';

const CACHE_MS_MAX = 600_000;

/** A code cache fits only the Node.js that made it. */
export const CACHE = `${process.version}-${process.platform}-${process.arch}.cache`;

/** @type {(root: string, path: string) => string} */
const inClone = (root, path) => relative(root, path).split(sep).join('/');

/**
 * The code for a module's own URL at run time. The same relative path leads there from the app's
 * dist/ in a clone, where node_modules links to the packages, and in the tarball.
 * @param {string} root
 * @param {string} path
 */
function urlAtRunTime(root, path) {
  const fromMain = inClone(root, path)
    .replace(/^packages\//, 'node_modules/@lockstep/')
    .replace(/^node_modules\//, '../../../$&')
    .replace(/^apps\/lockstep\//, '../');
  return `new URL(${JSON.stringify(fromMain)}, __mainUrl)`;
}

/**
 * Lets each module find its files, and the packages outside the bundle, from its real place.
 * @type {(root: string, edit: Edit) => import('esbuild').Plugin}
 */
const inPlace = (root, edit) => ({
  name: 'in place',
  async setup(bundler) {
    const { rewrite } = await import('./rewrites.js');
    bundler.onLoad({ filter: /\.js$/, namespace: 'file' }, ({ path }) => {
      const edited = edit(path, readFileSync(path, 'utf8'));
      const name = inClone(root, path);
      const isOurs = !name.includes('node_modules/');
      const source = isOurs ? rewrite(edited, name) : edited;
      const contents = source.replaceAll('import.meta.url', `${urlAtRunTime(root, path)}.href`);
      return { contents };
    });
    const outside = new RegExp(`^(${[...UNBUNDLED, ...LOADED_LATER].join('|')})(/|$)`);
    bundler.onResolve({ filter: outside }, ({ path, importer }) => ({
      namespace: 'outside',
      path: `__createRequire(${urlAtRunTime(root, importer)})(${JSON.stringify(path)})`,
    }));
    // `debug` uses this if it is there. Only development tools install it, so it is not shipped.
    bundler.onResolve({ filter: /^supports-color$/ }, () => ({
      namespace: 'outside',
      path: 'undefined',
    }));
    bundler.onLoad({ filter: /./, namespace: 'outside' }, ({ path }) => ({
      contents: `module.exports = ${path};`,
    }));
  },
});

/** @type {(unit: string) => string} */
const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * @typedef {(path: string, source: string) => string} Edit
 *
 * Bundles `entry`, a file in the app's dist/ that exports `run`, into a new folder `directory`.
 * @param {string} entry
 * @param {string} directory
 * @param {Edit} edit changes a module's source
 */
export async function bundle(entry, directory, edit = (_, source) => source) {
  const root = resolve(entry, '../../../..');
  const draft = `${directory}.${process.pid}`;
  // Most builds find the bundle current, and need not load the bundler.
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    stdin: {
      contents: `for (const name of ['run', 'preload']) {
        module.exports[name] = () => require(${JSON.stringify(entry)})[name]();
      }`,
      resolveDir: root,
    },
    absWorkingDir: root,
    outfile: join(draft, 'lockstep.js'),
    write: false,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    sourcemap: 'external',
    sourcesContent: false,
    // A script has no `import()`.
    supported: { 'dynamic-import': false },
    plugins: [inPlace(root, edit)],
  });
  const [map = '', output = ''] = outputFiles.map(({ text }) => text);
  const { text, origins } = compact(withConstants(output), JSON.parse(map), (path) =>
    inClone(root, resolve(draft, path)),
  );
  const script = `${OPENING}${text}})`;
  mkdirSync(draft, { recursive: true });
  // Node reads ASCII fastest. esbuild escapes everything but regular expressions and comments.
  writeFileSync(join(draft, 'lockstep.js'), script.replace(/[\x80-\uffff]/g, escaped));
  writeFileSync(join(draft, 'origins.json'), JSON.stringify(origins));
  cacheCode(draft);
  if (existsSync(directory)) renameSync(directory, `${draft}.old`);
  renameSync(draft, directory);
  rmSync(`${draft}.old`, { recursive: true, force: true });
}

/**
 * Adds the code cache for this Node.js. It is made in a new process, whose V8 has default flags.
 * @param {string} directory
 */
export function cacheCode(directory) {
  const program = fileURLToPath(new URL('./cache-code.js', import.meta.url));
  const files = [join(directory, 'lockstep.js'), join(directory, CACHE)];
  execFileSync(process.execPath, [program, ...files], {
    env: { ...process.env, NODE_OPTIONS: '' },
    timeout: CACHE_MS_MAX,
  });
}
