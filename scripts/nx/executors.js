// nx decides which projects to build and test. These executors give them all to one tsc or one
// Vitest, because a process for each project would load the same packages twenty times.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../workspace.js';
import { failedRoots } from './failures.js';

/**
 * @typedef {import('nx/src/devkit-exports').ExecutorContext} Context
 * @typedef {import('nx/src/devkit-exports').TaskGraph} TaskGraph
 * @typedef {(roots: string[], context: Context) => Promise<string[]>} Work Returns the failed roots.
 */

/** @type {(args: string[], variables?: NodeJS.ProcessEnv) => Promise<boolean>} */
async function succeeds(args, variables = {}) {
  // nx forces colours, which would change the output that tests compare.
  const env = { ...process.env, FORCE_COLOR: undefined, ...variables };
  const child = spawn(process.execPath, args, { cwd: ROOT, env, stdio: ['ignore', 1, 2] });
  return (await once(child, 'exit'))[0] === 0;
}

/** @type {Work} */
async function build(roots) {
  const compiled = roots.filter((root) => root !== 'apps/console');
  const compile = async () =>
    (await succeeds(['node_modules/typescript/bin/tsc', '-b', ...compiled])) &&
    (!roots.includes('apps/lockstep') || succeeds(['scripts/build-bundle.js']));
  const results = await Promise.all([
    compiled.length === 0 || compile(),
    !roots.includes('apps/console') || succeeds(['scripts/build-console.js']),
  ]);
  return results.every(Boolean) ? [] : roots;
}

/**
 * Names the projects to leave out, so that a file outside every project still runs.
 * @type {Work}
 */
async function test(roots, { projectsConfigurations }) {
  const others = Object.values(projectsConfigurations.projects)
    .filter(({ root, targets }) => targets?.test !== undefined && !roots.includes(root))
    .map(({ root }) => root);
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-failures-'));
  const list = join(directory, 'files.json');
  const hasPassed = await succeeds(['node_modules/vitest/vitest.mjs', 'run', '--mode=quick'], {
    LOCKSTEP_TEST_EXCEPT: others.join(),
    LOCKSTEP_TEST_FAILURES: list,
  });
  const failedFiles = existsSync(list) ? JSON.parse(readFileSync(list, 'utf8')) : [];
  rmSync(directory, { recursive: true });
  return hasPassed ? [] : failedRoots(roots, failedFiles);
}

/** @type {(work: Work, names: unknown[], options: object[], context: Context) => Promise<string[]>} */
function run(work, names, options, context) {
  if (options.some((given) => Object.keys(given).length > 0)) {
    throw new Error('this command takes no arguments; select tests with `npx vitest run FILE`');
  }
  const roots = Object.entries(context.projectsConfigurations.projects)
    .filter(([name]) => names.includes(name))
    .map(([, { root }]) => root);
  return work(roots, context);
}

/** @type {(work: Work) => (options: object, context: Context) => Promise<object>} */
const forOne = (work) => async (options, context) => ({
  success: (await run(work, [context.projectName], [options], context)).length === 0,
});

/**
 * @param {Work} work
 * @returns {(graph: TaskGraph, options: object, _: object, context: Context) => Promise<object>}
 */
const forAll = (work) => async (graph, options, _, context) => {
  const tasks = Object.values(graph.tasks);
  const names = tasks.map(({ target }) => target.project);
  const failed = await run(work, names, Object.values(options), context);
  const { projects } = context.projectsConfigurations;
  return Object.fromEntries(
    tasks.map(({ id, target }) => {
      const success = failed.every((root) => root !== projects[target.project]?.root);
      return [id, { success, terminalOutput: '' }];
    }),
  );
};

export const buildOne = forOne(build);
export const buildAll = forAll(build);
export const testOne = forOne(test);
export const testAll = forAll(test);
