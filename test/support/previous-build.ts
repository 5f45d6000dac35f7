import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { registryEnvironment } from './processes.ts';
import { isLong } from './rounds.ts';
import { TOOLS } from './tools.ts';

export interface Release {
  readonly version: string;
  /** For clones without tags. */
  readonly commit: string;
  readonly featureLevel: number;
}

/** Every release, oldest first. The data of any of them must open in this build. */
export const RELEASES: readonly Release[] = [
  { version: '0.1.0', commit: '59ea6a8', featureLevel: 1 },
  { version: '0.2.0', commit: 'e1a3074', featureLevel: 2 },
  { version: '0.3.0', commit: '398e866', featureLevel: 3 },
  { version: '0.4.0', commit: '137f542', featureLevel: 4 },
  { version: '0.5.0', commit: '0f8fba0', featureLevel: 5 },
  { version: '0.6.0', commit: 'a85c24e5', featureLevel: 6 },
  { version: '0.7.0', commit: '62db185e', featureLevel: 7 },
  { version: '0.8.0', commit: '358100e4', featureLevel: 8 },
  { version: '0.9.0', commit: '4beb67e9', featureLevel: 9 },
  { version: '0.10.0', commit: 'f32f1dac', featureLevel: 10 },
  { version: '0.11.0', commit: '46089226', featureLevel: 11 },
];

const LATEST = RELEASES.at(-1)!;
/** The releases that tests build and run: the latest for each change, all in the long run. */
export const RUN_RELEASES: readonly Release[] = isLong ? RELEASES : [LATEST];
/** The release before this build. */
export const PREVIOUS = LATEST.version;

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export type PreviousBuild =
  | { readonly main: string; readonly missing?: undefined }
  | { readonly main?: undefined; readonly missing: string };

/** Where prepare-releases.ts puts a command that starts faster than `main`, at the same depth. */
export const bundledMain = (main: string): string =>
  join(main, `../../.bundle-${process.versions.node}/main.js`);

/**
 * A release, built once into the cache of tools (LOCKSTEP_TOOLS). If the clone lacks its commit or
 * the build fails, `missing` says why. Where CI is set, that is an error.
 */
export function previousBuild(release: Release = LATEST): PreviousBuild {
  const directory = join(TOOLS, `previous-${release.version}`);
  const main = join(directory, 'apps/lockstep/dist/main.js');
  if (!isLong && existsSync(bundledMain(main))) return { main: bundledMain(main) };
  if (existsSync(main)) return { main };
  // Another process may be building it too: whoever is done first gives it its name.
  const draft = `${directory}.${process.pid}`;
  try {
    build(release, draft);
    try {
      renameSync(draft, directory);
    } catch (error) {
      if (!existsSync(main)) throw error;
    }
    return { main };
  } catch (error) {
    if (process.env.CI !== undefined) throw error;
    return { missing: `release ${release.version} cannot be built: ${(error as Error).message}` };
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/** Writes the release's files from the git history into an existing directory. */
export function extractRelease(release: Release, directory: string): void {
  const options = { cwd: ROOT, maxBuffer: 64 * 1024 * 1024 };
  const archive = execFileSync('git', ['archive', commitOf(release)], options);
  execFileSync('tar', ['-x'], { cwd: directory, input: archive });
}

function build(release: Release, directory: string): void {
  mkdirSync(directory, { recursive: true });
  const env = { ...process.env, ...registryEnvironment() };
  const run = (command: string, ...args: string[]): void =>
    void execFileSync(command, args, { cwd: directory, env, stdio: 'pipe', timeout: 300_000 });
  extractRelease(release, directory);
  run('npm', 'ci', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund');
  // Its types were checked when it was released.
  // The command does not use @lockstep/node, which exists from 0.10.0 on.
  const projects = ['apps/lockstep', 'packages/node'].filter((one) =>
    existsSync(join(directory, one)),
  );
  run('npx', 'tsc', '-b', ...projects, '--noCheck');
  // From 0.5.0 on, the command starts from a bundle.
  const bundler = join(directory, 'scripts/build-bundle.js');
  if (existsSync(bundler)) run(process.execPath, bundler);
}

function commitOf({ version, commit }: Release): string {
  for (const name of [`v${version}`, commit]) {
    try {
      const args = ['rev-parse', '--verify', '--quiet', `${name}^{commit}`];
      return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim();
    } catch {
      // Try the next name.
    }
  }
  throw new Error(
    `neither tag v${version} nor commit ${commit} is in this clone; run \`git fetch --unshallow\``,
  );
}
