// nx decides which projects to test. This executor gives them all to one Vitest, because a process
// for each project would load the same packages twenty times.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { filesOf } from '../../test/support/tags.js';
import { ROOT } from '../workspace.js';
import { failedRoots } from './failures.js';

/**
 * @typedef {import('nx/src/devkit-exports').ExecutorContext} Context
 * @typedef {import('nx/src/devkit-exports').TaskGraph} TaskGraph
 */

/**
 * Runs the tests of the named projects, and returns the names of those that have failed.
 * @type {(names: unknown[], options: object[], context: Context) => string[]}
 */
function test(names, options, { projectsConfigurations }) {
  if (options.some((given) => Object.keys(given).length > 0)) {
    throw new Error('this command takes no arguments; select tests with `npx vitest run FILE`');
  }
  const all = Object.entries(projectsConfigurations.projects).filter(([, p]) => p.targets?.test);
  const roots = all.filter(([name]) => names.includes(name)).map(([, { root }]) => root);
  const others = all.map(([, { root }]) => root).filter((root) => !roots.includes(root));
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-failures-'));
  const list = join(directory, 'files.json');
  const env = {
    ...process.env,
    // nx forces colours, which would change the output that tests compare.
    FORCE_COLOR: undefined,
    LOCKSTEP_TEST_FAILURES: list,
  };
  // The other projects are left out, so that a file outside every project still runs.
  const chosen = filesOf('quick')
    .map(({ file }) => file)
    .filter((file) => !others.some((root) => file.startsWith(`${root}/`)));
  const filters = others.length === 0 ? [] : chosen.map((file) => join(ROOT, file));
  const args = ['node_modules/vitest/vitest.mjs', 'run', '--mode=quick', ...filters];
  const { status } = spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: ['ignore', 1, 2] });
  const files = existsSync(list) ? JSON.parse(readFileSync(list, 'utf8')) : [];
  rmSync(directory, { recursive: true });
  const failed = status === 0 ? [] : failedRoots(roots, files);
  return all.filter(([, { root }]) => failed.includes(root)).map(([name]) => name);
}

/** @type {(options: object, context: Context) => Promise<object>} */
export const testOne = async (options, context) => ({
  success: test([context.projectName], [options], context).length === 0,
});

/** @type {(graph: TaskGraph, options: object, _: object, context: Context) => Promise<object>} */
export async function testAll(graph, options, _, context) {
  const tasks = Object.values(graph.tasks);
  const names = tasks.map(({ target }) => target.project);
  const failed = test(names, Object.values(options), context);
  return Object.fromEntries(
    tasks.map(({ id, target }) => [
      id,
      { success: !failed.includes(target.project), terminalOutput: '' },
    ]),
  );
}
