import { mkdtempSync, readFileSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { applyEdits, type Mutant } from './mutant.ts';
import { Switches } from './switches.ts';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Workspace packages are bundled from source. Third-party packages stay external. */
export const foreignPackages: Plugin = {
  name: 'foreign packages',
  setup: ({ onResolve }) => {
    onResolve({ filter: /^[^./]/ }, ({ path, kind }) =>
      kind === 'entry-point' || path.startsWith('@lockstep/') ? undefined : { external: true },
    );
  },
};

const HUNT = new URL('../src/hunt.ts', import.meta.url);

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const filesOf = (mutants: readonly Mutant[]): string[] => [
  ...new Set(mutants.flatMap(({ edits }) => edits.map(({ file }) => file))),
];

/** Makes a temporary directory in which a bundle finds the third-party packages. */
export function bundleDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-mutants-'));
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  return directory;
}

/** Bundles `entry` from the current sources and the mutant's edits. It needs no prior build. */
export function bundle(outfile: string, mutant: Mutant | undefined, entry = HUNT): Promise<void> {
  const files = filesOf(mutant ? [mutant] : []);
  return bundleEdited(outfile, entry, files, (file) => applyEdits(mutant!, file, read(file)));
}

/** Bundles `entry` with all of the mutants that can have a switch, and returns those. */
export async function bundleSwitched(
  outfile: string,
  all: readonly Mutant[],
  entry = HUNT,
): Promise<Mutant[]> {
  const sources = new Map(filesOf(all).map((file) => [file, new Switches(file, read(file))]));
  const held = all.filter((mutant) => [...sources.values()].every((one) => one.canHold(mutant)));
  await bundleEdited(outfile, entry, filesOf(held), (file) => sources.get(file)!.textWith(held));
  return held;
}

/** The files on disk stay unchanged. Throws if the program does not use one of `files`. */
async function bundleEdited(
  outfile: string,
  entry: URL,
  files: readonly string[],
  textOf: (file: string) => string,
): Promise<void> {
  const unused = new Set(files);
  // Each match is a call from esbuild's process, so the filter names the files.
  const filter = new RegExp(`\\W(${files.map((file) => basename(file)).join('|')})$`);
  const editing: Plugin = {
    name: 'mutants',
    setup: ({ onLoad }) =>
      onLoad({ filter }, ({ path }) => {
        const file = relative(ROOT, path).split(sep).join('/');
        return unused.delete(file) ? { contents: textOf(file), loader: 'ts' } : undefined;
      }),
  };
  await build({
    entryPoints: [fileURLToPath(entry)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@lockstep/source'],
    plugins: [foreignPackages, editing],
    logLevel: 'silent',
  });
  if (unused.size > 0) throw new Error(`nothing simulated uses the mutated ${[...unused]}`);
}
