// Tests start the command several hundred times, and Node spends most of a start on loading 800
// modules. So they start a bundle of the built files. The install test runs the unbundled command.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

const APP = fileURLToPath(new URL('../../apps/lockstep', import.meta.url));
const BUILT = join(APP, 'dist/main.js');

/** Bundles the workspace's own modules, each with the `import.meta.url` of its real file. */
const ownModules: Plugin = {
  name: 'own modules',
  setup(bundler) {
    bundler.onResolve({ filter: /^[^./]/ }, ({ path }) =>
      path.startsWith('@lockstep/') ? undefined : { external: true },
    );
    bundler.onLoad({ filter: /\.js$/ }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path).href);
      return { contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', url) };
    });
  },
};

export default async function setup() {
  if (!existsSync(BUILT)) throw new Error('the command is not built; run `npm run build`');
  // From here, third-party packages resolve as they do from the command.
  const outdir = mkdtempSync(join(APP, '.bundle-'));
  await build({
    entryPoints: [BUILT],
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    plugins: [ownModules],
  });
  process.env.TEST_BUNDLED_MAIN = join(outdir, 'main.js');
  return () => rmSync(outdir, { recursive: true, force: true });
}
