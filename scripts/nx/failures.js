// One Vitest runs the tests of many nx projects. This file tells nx which of them have failed.
import { writeFileSync } from 'node:fs';

/**
 * A Vitest reporter that gives reasons early, and ends the output with a line for each failure. It
 * writes their files to `path`, except after an unhandled error or an interruption, which belong to
 * no one file.
 * @param {string | undefined} path
 * @returns {import('vitest/node').Reporter}
 */
export const failureReporter = (path) => ({
  // Vitest prints the reasons only at the end, which can be an hour later.
  onTestModuleEnd(module) {
    const parts = [module, ...module.children.allSuites()].flatMap((each) => each.errors());
    const tests = [...module.children.allTests('failed')].flatMap((test) => test.result().errors);
    for (const error of [...parts, ...tests]) console.log(`     → ${error?.message.slice(0, 600)}`);
  },
  onTestRunEnd(modules, errors, reason) {
    const failed = modules.filter((module) => !['passed', 'skipped'].includes(module.state()));
    for (const module of failed) {
      // A suite has errors of its own if one of its hooks has failed.
      const suites = [...module.children.allSuites()].filter((suite) => suite.errors().length > 0);
      const names = [...module.children.allTests('failed'), ...suites].map((each) => each.fullName);
      if (names.length === 0 || module.errors().length > 0) names.push('the file itself');
      for (const name of names) console.log(`FAILED ${module.relativeModuleId} > ${name}`);
    }
    for (const { message } of errors) console.log(`FAILED outside any test: ${message}`);
    if (reason === 'interrupted') console.log('FAILED outside any test: interrupted');
    if (path === undefined || errors.length > 0 || reason === 'interrupted') return;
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
