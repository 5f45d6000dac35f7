import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { checkPublicNames } from '../src/public-names.ts';

function refused(index: string) {
  const root = temporaryDirectory(onTestFinished, 'lockstep-names-');
  const exports = {
    '.': { '@lockstep/source': './index.ts' },
    './internal': { '@lockstep/source': './more.ts' },
  };
  const files = {
    'tools/tidy/released-names.json': '{ "a": "old", "b": "fresh" }',
    'packages/a/package.json': JSON.stringify({ exports }),
    'packages/a/README.md': 'Call `described()` for a fresh `start`.',
    'packages/a/index.ts': index,
    'packages/a/more.ts': 'export async function* fresh() {}',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return checkPublicNames(root).map(({ why }) => why.split(' ')[0]);
}

it('accepts names that are released, described or internal', () => {
  expect(refused('export const old = 1;\nexport function described() {}')).toEqual([]);
});

it.each([
  "export * as fresh from './more.ts';",
  'export interface fresh {}',
  "export * from './more.ts';",
  "export {\n  /** One, two. */\n  type old as fresh,\n} from '@lockstep/b';",
  'const fresh = 1;\nexport { fresh };',
])('refuses the new name in %j', (index) => expect(refused(index)).toEqual(['fresh']));

it.each(["export * from '@lockstep/b';", 'export default 1;'])(
  'fails where it cannot list the names: %s',
  (index) => expect(() => refused(index)).toThrow('cannot list'),
);
