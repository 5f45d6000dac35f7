// One Vitest runs the tests of many nx projects. This file tells nx which of them have failed.
import { writeFileSync } from 'node:fs';

/**
 * A Vitest reporter that ends the output with the failed tests, and writes their files to `path`.
 * It writes nothing after an unhandled error or an interruption, which belong to no one file.
 * @param {string} path
 * @returns {import('vitest/node').Reporter}
 */
export const failureReporter = (path) => ({
  onTestRunEnd(modules, errors, reason) {
    const failed = modules.filter((module) => !['passed', 'skipped'].includes(module.state()));
    for (const module of failed) {
      console.log(`FAILED ${module.relativeModuleId}`);
      for (const test of module.children.allTests('failed')) console.log(`  ${test.fullName}`);
    }
    for (const { message } of errors) console.log(`FAILED outside any test: ${message}`);
    if (errors.length > 0 || reason === 'interrupted') return;
    writeFileSync(path, JSON.stringify(failed.map((module) => module.relativeModuleId)));
  },
});

/**
 * The projects to blame for a failed run. Unless its failed files explain it, these are all.
 * @type {(roots: string[], failedFiles: string[]) => string[]}
 */
export function failedRoots(roots, failedFiles) {
  const owners = failedFiles.map((file) => roots.find((root) => file.startsWith(`${root}/`)));
  if (owners.length === 0 || owners.includes(undefined)) return roots;
  return roots.filter((root) => owners.includes(root));
}
