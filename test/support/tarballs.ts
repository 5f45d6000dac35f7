import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { memberEnvironment, registryEnvironment } from './processes.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The environment of a user's shell: without what `npm test` and the tests have set. */
export function userEnvironment(): NodeJS.ProcessEnv {
  const ofThisRun =
    /^(npm_(?!config_(registry|cache|userconfig)$)|INIT_CWD$|NODE_(ENV|PATH)$|FORCE_COLOR$)/;
  return Object.fromEntries(
    Object.entries({ ...memberEnvironment(), ...registryEnvironment() }).filter(
      ([name]) => !ofThisRun.test(name),
    ),
  );
}

/** Runs a program to its end and returns its stdout. Rejects with all its output if it fails. */
export function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { cwd, env: userEnvironment(), maxBuffer: 64 * 1024 * 1024 };
    execFile(program, args, options, (error, stdout) =>
      error === null ? resolve(stdout) : reject(new Error(`${error.message}\n${stdout}`)),
    );
  });
}

/** Runs `npm pack` in a clone and returns the paths of the tarballs. */
export async function pack(clone: string, into: string, ...args: string[]): Promise<string[]> {
  mkdirSync(into, { recursive: true });
  const names = await run(clone, 'npm', 'pack', '--silent', '--pack-destination', into, ...args);
  return names
    .trim()
    .split('\n')
    .map((name) => join(into, name));
}

/** Makes an empty ES module project and runs `npm install` in it. */
export async function installInto(project: string, ...args: string[]): Promise<void> {
  mkdirSync(project, { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }\n');
  await run(project, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', ...args);
}

/**
 * Packs libraries, named by their folders under packages/, with the libraries that they depend on,
 * and installs them in an empty project. `others` are registry packages to install with them.
 */
export async function installLibraries(
  project: string,
  libraries: readonly string[],
  others: readonly string[] = [],
): Promise<void> {
  const all = new Set(libraries);
  for (const library of all) {
    const manifest = readFileSync(join(ROOT, 'packages', library, 'package.json'), 'utf8');
    for (const name of Object.keys(JSON.parse(manifest).dependencies ?? {})) {
      if (name.startsWith('@lockstep/')) all.add(name.slice('@lockstep/'.length));
    }
  }
  const workspaces = [...all].flatMap((library) => ['-w', `packages/${library}`]);
  const tarballs = await pack(ROOT, join(project, 'tarballs'), ...workspaces);
  await installInto(project, ...tarballs, ...others);
}
