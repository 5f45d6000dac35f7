// Tests start the command more than a thousand times, and Node spends most of a start on finding and
// compiling modules. So they start one file, with V8's code cache for it. The install test runs the
// unbundled command.
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { isLong } from './rounds.ts';

const APP = fileURLToPath(new URL('../../apps/lockstep', import.meta.url));
const BUILT = join(APP, 'dist/main.js');
const LOADER = fileURLToPath(new URL('./bundle-loader.js', import.meta.url));

/** These packages load files of their own by path. */
const UNBUNDLED = ['classic-level', '@grpc/grpc-js', 'msgpackr-extract'];
/** Few commands load these, and they would slow every start. */
const LOADED_LATER = [
  '@aws-sdk/client-s3',
  '@smithy/core',
  'age-encryption',
  'agent-base',
  'https-proxy-agent',
];

/** Gives each module the `import.meta.url` of its real file, and removes the top-level `await`. */
const asScript = (main: string): Plugin => ({
  name: 'as script',
  setup(bundler) {
    bundler.onLoad({ filter: /\.js$/ }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path).href);
      const source = readFileSync(path, 'utf8').replaceAll('import.meta.url', url);
      if (path !== main) return { contents: source };
      const opened = source.replace(/^(?!#!|import )/m, 'export const done = (async () => {\n');
      return { contents: `${opened}\n})();` };
    });
  },
});

const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * V8 optimizes 150 functions even in an idle member, which costs as much as the start. With these
 * flags of V8 11 it waits for hotter ones, until the process has used 8 seconds of processor time.
 * They are set after loading, because they invalidate code caches. Long runs measure speed, so they
 * keep the defaults.
 */
const OPTIMIZE_LATER =
  process.versions.v8.startsWith('11.') && !isLong
    ? `const optimize = (ticks, bytes) => require('node:v8').setFlagsFromString(
        '--ticks-before-optimization=' + ticks + ' --max-bytecode-size-for-early-opt=' + bytes);
      setImmediate(() => optimize(20, 0));
      const untilBusy = setInterval(() => {
        if (process.cpuUsage().user < 8e6) return;
        clearInterval(untilBusy);
        optimize(3, 81);
      }, 1000).unref();`
    : '';

/** Bundles the command `main` into `directory`, and returns the path that starts it. */
export async function bundle(main: string, directory: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [main],
    write: false,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    external: [...UNBUNDLED, ...LOADED_LATER],
    // A script has no `import()`.
    supported: { 'dynamic-import': false },
    plugins: [asScript(main)],
  });
  // Node reads ASCII fastest. esbuild escapes everything but regular expressions and comments.
  const ascii = outputFiles[0]!.text.replace(/[\x80-\uffff]/g, escaped).replace(/^#!.*/, '');
  writeFileSync(
    join(directory, 'bundle.cjs'),
    `(function (module, require) {${ascii};if (process.argv[2] === 'serve') {${OPTIMIZE_LATER}}})`,
  );
  const start = join(directory, 'main.js');
  copyFileSync(LOADER, start);
  // The first run writes the code cache, and `config` loads nearly all that a member does.
  execFileSync(process.execPath, [start, 'config'], { cwd: directory, env: {} });
  execFileSync(process.execPath, [start, '--version'], { env: { TEST_CHECK_CODE_CACHE: '1' } });
  return start;
}

export default async function setup() {
  // Another project of this run has made the bundle.
  if (process.env.TEST_BUNDLED_MAIN !== undefined) return;
  if (!existsSync(BUILT)) throw new Error('the command is not built; run `npm run build`');
  // Node parses this file at every start, for 90 ms. Only npm needs it: see `registryEnvironment`.
  if (process.env.NODE_EXTRA_CA_CERTS !== undefined) {
    process.env.TEST_EXTRA_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS;
    delete process.env.NODE_EXTRA_CA_CERTS;
  }
  // From here, third-party packages resolve as they do from the command.
  const directory = mkdtempSync(join(APP, '.bundle-'));
  // Some tests run the command as another user.
  chmodSync(directory, 0o755);
  process.env.TEST_BUNDLED_MAIN = await bundle(BUILT, directory);
  return () => {
    delete process.env.TEST_BUNDLED_MAIN;
    rmSync(directory, { recursive: true, force: true });
  };
}
