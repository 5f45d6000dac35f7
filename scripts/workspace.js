// What the packing scripts share. They are JavaScript because they run before the first build.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * @typedef {object} Manifest
 * @property {string} name
 * @property {string} version
 * @property {string} [license]
 * @property {string[]} [files]
 * @property {Record<string, string>} [dependencies]
 * @property {Record<string, string>} [peerDependencies]
 * @property {Record<string, { optional?: boolean }>} [peerDependenciesMeta]
 */

export const ROOT = dirname(dirname(fileURLToPath(import.meta.url)));
export const APP = join(ROOT, 'apps', 'lockstep');
export const CONSOLE = join(ROOT, 'apps', 'console');
export const CHART = join(ROOT, 'deploy', 'helm', 'lockstep');
export const PYTHON_CLIENT = join(ROOT, 'clients', 'python');
export const JAVA_CLIENT = join(ROOT, 'clients', 'java');

/**
 * With these arguments, Python builds the client's wheel.
 * @param {string} into
 */
export const wheelArguments = (into) => [
  ...['-m', 'pip', 'wheel', '--disable-pip-version-check', '--no-deps'],
  ...['--wheel-dir', into, PYTHON_CLIENT],
];

/** @type {(path: string) => number} */
export const changedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** @type {(directory: string) => Manifest} */
export const readManifest = (directory) =>
  JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));

/** @type {(directory: string, manifest: Manifest) => void} */
export const writeManifest = (directory, manifest) =>
  writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);

/**
 * Runs a Node.js program in the root. Its output goes to stderr, because callers of `npm pack` read
 * the tarball's name from stdout.
 * @param {string} program
 * @param {string[]} args
 */
export function runNode(program, args) {
  execFileSync(process.execPath, [program, ...args], { cwd: ROOT, stdio: ['ignore', 2, 2] });
}

/**
 * Runs the npm that started this script, without the settings that would redirect it.
 * @param {string[]} args
 */
export function runNpm(args) {
  const npm = process.env.npm_execpath;
  if (npm === undefined) throw new Error('start this script through npm');
  const here = ['--prefix', ROOT, '--no-global', '--no-dry-run'];
  runNode(npm, [...args, ...here, '--ignore-scripts', '--no-audit', '--no-fund']);
}

/**
 * Compiles a package and its dependencies. In a fresh clone it installs the tools first.
 * @param {string} directory
 */
export function build(directory) {
  const tsc = join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc');
  if (!existsSync(tsc)) runNpm(['ci', '--include=dev']);
  runNode(tsc, ['-b', directory]);
}

/**
 * Deletes the output of sources that were moved or removed, which tsc leaves behind.
 * @param {string} directory
 */
export function removeStaleOutput(directory) {
  const dist = join(directory, 'dist');
  for (const file of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    const stem = /^(.*)\.d\.ts\.map$/.exec(file)?.[1];
    if (stem === undefined || existsSync(join(directory, 'src', `${stem}.ts`))) continue;
    for (const ending of ['.js', '.js.map', '.d.ts', '.d.ts.map']) {
      rmSync(join(dist, stem + ending), { force: true });
    }
  }
}
