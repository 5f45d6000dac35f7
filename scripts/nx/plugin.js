// Gives each project that has tests a cached `test` target.
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { readManifest } from '../workspace.js';
import { TestInputs } from './test-inputs.js';

const SETUP = 'test/support/costly-invariants.ts';

/** @type {(manifests: string[], options: unknown, context: { workspaceRoot: string }) => unknown} */
function addTargets(manifests, _, { workspaceRoot }) {
  const projects = manifests.map(posix.dirname).map((root) => {
    const { name, dependencies = {} } = readManifest(join(workspaceRoot, root));
    const ours = Object.keys(dependencies).filter((each) => /^@?lockstep(\/|$)/.test(each));
    return { root, name, dependencies: ours };
  });
  const inputs = new TestInputs(workspaceRoot, projects);
  return projects.flatMap((project) => {
    const { root } = project;
    const tests = root === 'test' ? root : `${root}/test`;
    if (!existsSync(join(workspaceRoot, tests))) return [];
    const files = root === 'test' ? ['**/*'] : inputs.of(project, [tests, SETUP]);
    // The command reads these at run time.
    if (files.includes('apps/lockstep/**/*')) files.push('.changeset/*', 'apps/console/**/*');
    const test = {
      executor: './scripts/nx:test',
      // All wait for the same tasks, and so form one batch.
      dependsOn: [{ projects: '*', target: 'build' }],
      inputs: ['testRunner', ...files.map((file) => `{workspaceRoot}/${file}`)],
      outputs: [],
      cache: true,
    };
    return [[`${root}/package.json`, { projects: { [root]: { targets: { test } } } }]];
  });
}

export const createNodes = ['{packages/*,apps/*,tools/*,test}/package.json', addTargets];
