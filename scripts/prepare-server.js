// The root's `prepare` script: copies the server and every package that it needs at run time into
// dist/node_modules, which is what `npm pack` packs. The tarball therefore has no dependencies and
// no install scripts, and it holds exactly the versions that were tested.
import { cpSync, existsSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CACHE } from './bundle.js';
import {
  APP,
  build,
  CONSOLE,
  ROOT,
  readManifest,
  removeStaleOutput,
  runNode,
  writeManifest,
} from './workspace.js';

const STAGE = join(ROOT, 'dist');

const COMPILER_FILE = /\.(map|d\.ts|tsbuildinfo)$/;
const LICENCE = /^(licen[cs]e|copying|notice|authors)/i;
const UNUSED_FOLDER = /^(node_modules|tests?|benchmarks?|docs?|examples?)$/;
const UNUSED_FILE = /^\.|\.(map|[cm]?ts|md|c|cc|h|gypi?)$|(^|[.-])(test|bench(mark)?)\.[cm]?js$/;
/** koffi has builds for 18 platforms, and Kerberos needs Linux. Its sources only serve to compile it. */
const UNUSED_KOFFI =
  /node_modules.koffi.(lib|src|vendor|build.koffi.(?!(linux|musl)_(x64|arm64)$)\w+)$/;

/**
 * An install from a git URL runs `prepare` but not `prepack`, so the work has to be done here. npm
 * also runs `prepare` for `npm ci` and `npx` inside the clone, and those need no tarball.
 */
function isPacking() {
  const { npm_command: command, npm_config_local_prefix: project } = process.env;
  if (command === 'pack' || command === 'publish') return true;
  return project === undefined || realpathSync(project) !== ROOT;
}

/** @type {(directory: string) => boolean} */
const isWorkspace = (directory) => !relative(ROOT, directory).split(sep).includes('node_modules');

/**
 * Finds a dependency as Node.js does.
 * @param {string} name
 * @param {string} dependent
 */
function locate(name, dependent) {
  for (let directory = dependent; directory.startsWith(ROOT); directory = dirname(directory)) {
    const candidate = join(directory, 'node_modules', name);
    if (existsSync(candidate)) return realpathSync(candidate);
  }
  throw new Error(`${relative(ROOT, dependent)} needs ${name}, which is not installed; run npm ci`);
}

/** The folders of the app and all it needs. Optional packages are left out: they fit one platform. */
function runtimePackages() {
  const found = new Set([APP]);
  for (const directory of found) {
    const { dependencies, peerDependencies, peerDependenciesMeta } = readManifest(directory);
    const peers = Object.keys(peerDependencies ?? {}).filter(
      (name) => !peerDependenciesMeta?.[name]?.optional,
    );
    for (const name of [...Object.keys(dependencies ?? {}), ...peers]) {
      if (!name.startsWith('@types/')) found.add(locate(name, directory));
    }
  }
  return found;
}

/**
 * Where a package goes. Nested packages stay nested, so that each import finds the same version.
 * @param {string} directory
 */
function stagedPath(directory) {
  const parts = relative(ROOT, directory).split(sep);
  if (parts[0] === 'node_modules') return join(STAGE, ...parts);
  const { name } = readManifest(join(ROOT, ...parts.slice(0, 2)));
  return join(STAGE, 'node_modules', name, ...parts.slice(2));
}

/**
 * Copies one package without what a running server never reads. Licences are kept at any depth.
 * @param {string} directory
 */
function stage(directory) {
  const isOurs = isWorkspace(directory);
  if (isOurs) removeStaleOutput(directory);
  const listed = ['package.json', ...(readManifest(directory).files ?? ['dist'])];
  cpSync(directory, stagedPath(directory), {
    recursive: true,
    filter(path) {
      const name = basename(path);
      if (path === directory) return true;
      if (UNUSED_KOFFI.test(path)) return false;
      if (dirname(path) === directory) {
        if (
          isOurs ? /^(src|cjs)$/.test(name) || !listed.includes(name) : UNUSED_FOLDER.test(name)
        ) {
          return false;
        }
      }
      if (statSync(path).isDirectory()) return !name.startsWith('.');
      // Each Node.js that has built the clone has left a code cache.
      if (isOurs && name.endsWith('.cache')) return name === CACHE;
      return isOurs ? !COMPILER_FILE.test(name) : LICENCE.test(name) || !UNUSED_FILE.test(name);
    },
  });
}

/**
 * Builds the console and puts it where the app looks for it. Its libraries are compiled into its
 * files, so only their licences are copied. Returns the folders of those libraries.
 */
function stageConsole() {
  runNode(join(ROOT, 'scripts', 'build-console.js'), []);
  const target = join(stagedPath(APP), 'dist', 'console');
  cpSync(join(CONSOLE, 'dist'), target, { recursive: true });
  return Object.keys(readManifest(CONSOLE).dependencies ?? {}).map((name) => {
    const directory = locate(name, CONSOLE);
    cpSync(join(directory, 'LICENSE'), join(target, 'licenses', name, 'LICENSE'));
    return directory;
  });
}

/** @param {string[]} packages */
function listThirdParty(packages) {
  const lines = packages
    .filter((directory) => !isWorkspace(directory))
    .map(readManifest)
    .map(({ name, version, license }) => `${name} ${version}: ${license ?? 'see its folder'}\n`);
  const heading =
    'These packages are included under node_modules, with their licence notices.\n' +
    "The notices of the console's libraries are in node_modules/lockstep/dist/console/licenses.";
  return `${heading}\n\n${[...new Set(lines)].sort().join('')}`;
}

if (isPacking()) {
  const app = readManifest(APP);
  const { version } = readManifest(ROOT);
  if (version !== app.version) {
    throw new Error(
      `the root is at ${version} and the app at ${app.version}; run npm run release:version`,
    );
  }
  build(APP);
  runNode(join(ROOT, 'scripts', 'build-bundle.js'), []);
  rmSync(STAGE, { recursive: true, force: true });
  const packages = [...runtimePackages()];
  for (const directory of packages) stage(directory);
  const inConsole = stageConsole();
  writeFileSync(join(STAGE, 'THIRD-PARTY.txt'), listThirdParty([...packages, ...inConsole]));
  const { VERSION } = await import(pathToFileURL(join(APP, 'dist', 'version.js')).href);
  writeManifest(stagedPath(APP), { ...app, version: VERSION });
}
