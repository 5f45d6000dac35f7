import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { TestInputs } from '../../../scripts/nx/test-inputs.js';
import { temporaryDirectory } from '../../../test/support/directories.ts';

const PROJECTS = Object.entries({ a: [], b: ['@lockstep/c'], c: [] }).map(
  ([name, dependencies]) => ({ root: `packages/${name}`, name: `@lockstep/${name}`, dependencies }),
);
const A = 'packages/a/**/*';
const [B, C] = ['b', 'c'].map((name) => `packages/${name}/src/**/*`);
/** As part of a path in this file, the name would make these tests depend on the real manual. */
const DOCS = 'docs';

it.each([
  ["import 'vitest'", [A]],
  ["import '@lockstep/b/testing'", [A, B, C]],
  ["import '../../b/test/helper.ts'", [A, 'packages/b/test/helper.ts', C]],
  ["import('../../b/test/help' + name)", [A, B, 'packages/b/test/**/*', C]],
  ["spawn(new URL('../../b/dist/main.js', import.meta.url))", [A, B, C]],
  [`read('${DOCS}/page.md')`, [`${DOCS}/page.md`, A]],
  [`read('../../../${DOCS}/' + name)`, [`${DOCS}/**/*`, A]],
  ["join(import.meta.dirname, '..', '..', '..')", ['LICENSE', 'packages/**/*']],
])('nx reruns a test with %s after a change in %j', (test, inputs) => {
  const root = temporaryDirectory(onTestFinished, 'lockstep-inputs-');
  const files = {
    'packages/a/test/a.test.ts': test,
    'packages/b/test/helper.ts': "import '@lockstep/c'",
    'packages/b/src/index.ts': '',
    'packages/b/README.md': '',
    'packages/c/src/index.ts': '',
    [`${DOCS}/page.md`]: '',
    LICENSE: '',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(new TestInputs(root, PROJECTS).of(PROJECTS[0], ['packages/a/test/a.test.ts'])).toEqual(
    inputs,
  );
});
