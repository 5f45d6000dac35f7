// Turns off each branch for an old feature level in turn, and looks for a stored log that then
// replays differently. A branch is a comparison such as `tx.featureLevel >= SINCE.bridges`.
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { SINCE } from '../../../packages/model/src/features.ts';
import { bundleDirectory, foreignPackages, ROOT } from '../../../tools/mutants/src/bundle.ts';
import { RELEASES } from '../../support/previous-build.ts';
import { readLog, type StoredLog } from './replay.ts';

export interface Branch {
  /** The file and the feature. */
  readonly name: string;
  readonly level: number;
  /** The releases whose replay reaches the comparison. */
  readonly reachedBy: Set<string>;
  neededBy?: string;
}

const COMPARISON = /(?<=(?:>=|<)\s+)SINCE\.(\w+)/g;

/** The product's files that may have a branch. */
function candidates(): string[] {
  const args = ['grep', '-lF', 'SINCE.', '--', 'packages/*/src/*', 'apps/*/src/*', ':!*/testing/*'];
  return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
}

/** Makes each comparison ask `globalThis.levelOf(id)`, where `id` is its index in `branches`. */
function switching(branches: Branch[]): Plugin {
  const switched = new Map<string, string>();
  for (const file of candidates()) {
    const source = readFileSync(join(ROOT, file), 'utf8');
    const contents = source.replace(COMPARISON, (comparison, feature, at) => {
      const isInComment = /^\s*(\/\/|\/?\*)/.test(
        source.slice(source.lastIndexOf('\n', at) + 1, at),
      );
      if (isInComment) return comparison;
      const branch = { name: `${file} ${feature}`, level: SINCE[feature], reachedBy: new Set() };
      return `globalThis.levelOf(${branches.push(branch) - 1})`;
    });
    switched.set(join(ROOT, file), contents);
  }
  return {
    name: 'switches',
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.ts$/ }, ({ path }) =>
        switched.has(path) ? { contents: switched.get(path), loader: 'ts' } : undefined,
      ),
  };
}

/** Every branch of the product. */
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

  const logs = new Map<string, StoredLog[]>();
  const differenceIn = (version: string): string | undefined =>
    logs.get(version).reduce((found, log) => found ?? differenceFrom(log), undefined);
  for (const { version } of RELEASES) {
    logs.set(version, [readLog(version, 'staged'), readLog(version)]);
    replayed = version;
    const difference = differenceIn(version);
    if (difference !== undefined) throw new Error(`${version}: ${difference}`);
  }
  for (const branch of branches) {
    off = branch;
    branch.neededBy = RELEASES.find(
      ({ version, featureLevel }) =>
        featureLevel < branch.level &&
        branch.reachedBy.has(version) &&
        differenceIn(version) !== undefined,
    )?.version;
  }
  return branches;
}
