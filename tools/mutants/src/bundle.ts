import { readFileSync } from 'node:fs';
import { basename, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { applyEdits, type Mutant } from './mutant.ts';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Workspace packages are bundled from source. Third-party packages stay external. */
const foreignPackages: Plugin = {
  name: 'foreign packages',
  setup: ({ onResolve }) => {
    onResolve({ filter: /^[^./]/ }, ({ path, kind }) =>
      kind === 'entry-point' || path.startsWith('@lockstep/') ? undefined : { external: true },
    );
  },
};

/** Applies the mutant's edits while bundling, so that the files on disk stay unchanged. */
function editing(mutant: Mutant, edited: Set<string>): Plugin {
  const files = new Set(mutant.edits.map((edit) => edit.file));
  return {
    name: `mutant ${mutant.name}`,
    setup: ({ onLoad }) => {
      // Each match is a call from esbuild's process, so the filter names the files.
      const names = [...files].map((file) => basename(file));
      onLoad({ filter: new RegExp(`(${names.join('|')})$`) }, ({ path }) => {
        const file = relative(ROOT, path).split(sep).join('/');
        if (!files.has(file)) return undefined;
        edited.add(file);
        return { contents: applyEdits(mutant, file, readFileSync(path, 'utf8')), loader: 'ts' };
      });
    },
  };
}

/**
 * Bundles the simulator and hunt.ts into one file, from the current sources and the mutant's edits.
 * It needs no prior build. Throws if an edit does not apply, or targets a file that the simulator
 * does not use. `entry` replaces hunt.ts.
 */
export async function bundle(
  outfile: string,
  mutant: Mutant | undefined,
  entry: URL = new URL('../src/hunt.ts', import.meta.url),
): Promise<void> {
  const edited = new Set<string>();
  await build({
    entryPoints: [fileURLToPath(entry)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@lockstep/source'],
    plugins: [foreignPackages, ...(mutant === undefined ? [] : [editing(mutant, edited)])],
    logLevel: 'silent',
  });
  for (const { file } of mutant?.edits ?? []) {
    if (!edited.has(file))
      throw new Error(`mutant ${mutant?.name}: nothing simulated uses ${file}`);
  }
}
