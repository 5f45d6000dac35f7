// Turns off each branch for an old feature level in turn, and looks for a stored log that then
// replays differently. A branch is a comparison such as `tx.featureLevel >= SINCE.bridges`.
import { readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { SINCE } from '../../../packages/model/src/features.ts';
import { bundleDirectory, foreignPackages, ROOT } from '../../../tools/mutants/src/bundle.ts';
import { RELEASES } from '../../support/previous-build.ts';
import { readLog, type StoredLog } from './replay.ts';

export interface Branch {
  /** The file and the feature. */
  readonly name: string;
  readonly line: number;
  readonly level: number;
  /** The releases whose replay reaches the comparison. */
  readonly reachedBy: Set<string>;
  neededBy?: string;
}

const COMPARISON = /(?<=(?:>=|<)\s+)SINCE\.(\w+)/g;

/** Makes each comparison ask `globalThis.levelOf(id)`, where `id` is its index in `branches`. */
const switching = (branches: Branch[]): Plugin => ({
  name: 'switches',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\/src\/.*\.ts$/ }, ({ path }) => {
      const source = readFileSync(path, 'utf8');
      const contents = source.replace(COMPARISON, (_, feature, at) => {
        const name = `${relative(ROOT, path)} ${feature}`;
        const line = source.slice(0, at).split('\n').length;
        const length = branches.push({ name, line, level: SINCE[feature], reachedBy: new Set() });
        return `globalThis.levelOf(${length - 1})`;
      });
      return { contents, loader: 'ts' };
    }),
});

/** Every branch in the adapters and in the packages that they use. */
export async function tryBranches(): Promise<Branch[]> {
  const branches: Branch[] = [];
  const directory = bundleDirectory();
  const outfile = join(directory, 'replay.mjs');
  let [replayed, off]: [string, Branch?] = [''];
  const levelOf = (id: number): number => {
    if (off === undefined) branches[id].reachedBy.add(replayed);
    return branches[id] === off ? 0 : branches[id].level;
  };
  Object.assign(globalThis, { levelOf });
  await build({
    entryPoints: [fileURLToPath(new URL('this-build.ts', import.meta.url))],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    conditions: ['@lockstep/source'],
    plugins: [foreignPackages, switching(branches)],
  });
  const { differenceFrom } = await import(/* @vite-ignore */ pathToFileURL(outfile).href);
  rmSync(directory, { recursive: true });

  const logs = new Map<string, StoredLog>();
  for (const { version } of RELEASES) {
    logs.set(version, readLog(version));
    replayed = version;
    const difference = differenceFrom(logs.get(version));
    if (difference !== undefined) throw new Error(`${version}: ${difference}`);
  }
  for (const branch of branches) {
    off = branch;
    branch.neededBy = RELEASES.findLast(
      ({ version, featureLevel }) =>
        featureLevel < branch.level &&
        branch.reachedBy.has(version) &&
        differenceFrom(logs.get(version)) !== undefined,
    )?.version;
  }
  return branches.sort((a, b) => a.name.localeCompare(b.name) || a.line - b.line);
}
