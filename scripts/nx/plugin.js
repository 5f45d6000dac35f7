// Gives each project that has quick tests a cached `test` target.
import { join, posix } from 'node:path';
import { filesOf } from '../../test/support/tags.js';
import { readManifest } from '../workspace.js';
import { TestInputs } from './test-inputs.js';

const COMMAND = /^apps(\/lockstep(\/src)?)?\/\*\*/;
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
    const tests = filesOf('quick').flatMap(({ file }) => (file.startsWith(`${root}/`) ? file : []));
    if (tests.length === 0) return [];
    const files = inputs.of(project, [...tests, SETUP]);
    // The command reads these at run time.
    if (files.some((file) => COMMAND.test(file))) files.push('.changeset/*', 'apps/console/**/*');
    const test = {
      executor: './scripts/nx:test',
      // All wait for the same task, and so form one batch.
      dependsOn: ['lockstep-server:compile'],
      inputs: ['testRunner', ...files.map((file) => `{workspaceRoot}/${file}`)],
      outputs: [],
      cache: true,
    };
    return [[`${root}/package.json`, { projects: { [root]: { targets: { test } } } }]];
  });
}

export const createNodes = ['{packages/*,apps/*,tools/*,test}/package.json', addTargets];
