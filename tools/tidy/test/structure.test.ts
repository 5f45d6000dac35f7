import { expect, it } from 'vitest';
import { checkSource, checkStructure, importsOf } from '../src/index.ts';

const REDIS = 'packages/adapter-redis/src';
const whys = (files) =>
  checkStructure(
    new Map(Object.entries(files).map(([path, text]) => [path, importsOf(path, text)])),
  ).map(({ why }) => why);
const many = (count, text) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`packages/raft/src/f${i}.ts`, text(i)]),
  );

it('lets a folder import lower layers only, types and lazy imports included', () => {
  expect(whys({ [`${REDIS}/session/a.ts`]: "import { b } from '../wire/b.ts';" })).toEqual([]);
  expect(whys({ [`${REDIS}/listener.ts`]: "import { b } from './session/b.ts';" })).toEqual([]);
  for (const text of [
    "import type { B } from '../session/b.ts';",
    "export {\n  b,\n} from '../session/b.ts';",
    "await import('../session/b.ts');",
    "import { b } from '../listener.ts';",
  ]) {
    expect(whys({ [`${REDIS}/wire/a.ts`]: text })).toEqual([expect.stringMatching(/higher layer/)]);
  }
});

it('refuses a folder or an adapter that the table lacks', () => {
  for (const path of [`${REDIS}/extra/a.ts`, 'packages/adapter-new/src/wire/a.ts']) {
    expect(whys({ [path]: '' })).toEqual([expect.stringMatching(/missing from the table/)]);
  }
});

it('keeps test code out of production code', () => {
  const files = { 'packages/storage/src/wal/a.ts': "import { b } from '../testing/b.ts';" };
  expect(whys(files)).toEqual([expect.stringMatching(/for tests/)]);
});

it('lets no part of the replica import the loop', () => {
  const text = "import type { Loop } from '../loop/loop.ts';";
  expect(whys({ 'packages/replica/src/leader/leader-health.ts': text })).toHaveLength(1);
});

it('bounds cycles and folders', () => {
  const ring = (count) => many(count, (i) => `import './f${(i + 1) % count}.ts';`);
  expect(whys(ring(8))).toEqual([]);
  expect(whys(ring(9))).toEqual([expect.stringMatching(/^import cycle of 9 files/)]);
  expect(whys(many(50, () => ''))).toEqual([]);
  expect(whys(many(51, () => ''))).toEqual([expect.stringMatching(/^51 source files/)]);
});

it("holds an adapter's procedures and state to the purity rule, but not its sessions", () => {
  for (const text of ['Date.now();', "import { x } from 'node:fs';", 'await x;']) {
    expect(checkSource(`${REDIS}/state/a.ts`, text)).toHaveLength(1);
    expect(checkSource('packages/adapter-new/src/procedures/a.ts', text)).toHaveLength(1);
    expect(checkSource(`${REDIS}/session/a.ts`, text)).toEqual([]);
  }
});
