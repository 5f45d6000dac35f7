import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { TestInputs } from '../../../scripts/nx/test-inputs.js';
import { temporaryDirectory } from '../../../test/support/directories.ts';

const PROJECTS = Object.entries({ a: [], b: ['@lockstep/c'], c: [] }).map(
  ([name, dependencies]) => ({ root: `packages/${name}`, name: `@lockstep/${name}`, dependencies }),
);
const [A, B, C] = PROJECTS.map(({ root }) => `${root}/**/*`);

it.each([
  ["import 'vitest'", [A]],
  ["import '@lockstep/b/testing'", [A, B, C]],
  ["import '../../b/test/helper.ts'", [A, 'packages/b/test/helper.ts', C]],
  ["spawn(new URL('../../b/dist/main.js', import.meta.url))", [A, B, C]],
  ["read('docs/page.md')", ['docs/page.md', A]],
  ["read('../../../docs/' + name)", ['**/*']],
  ["join(import.meta.dirname, '..', '..', '..')", ['**/*']],
])('nx reruns a test with %s after a change in %j', (test, inputs) => {
  const root = temporaryDirectory(onTestFinished, 'lockstep-inputs-');
  const files = {
    'packages/a/test/a.test.ts': test,
    'packages/b/test/helper.ts': "import '@lockstep/c'",
    'docs/page.md': '',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(new TestInputs(root, PROJECTS).of(PROJECTS[0], ['packages/a/test'])).toEqual(inputs);
});
