// Each promise in docs/architecture.md has a test that runs for every change.
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { filesOf } from '../support/tags.js';

const page = readFileSync(new URL('../../docs/architecture.md', import.meta.url), 'utf8');
const rows = /^\| Promise \|.*\n.*\n((?:\|.*\n)+)/m.exec(page)![1]!.trim().split('\n');
const inRun = [...filesOf('quick'), ...filesOf('change')].map(({ file }) => file);

it.each(rows.map((row) => row.slice(2).split(' | ')))('%s', (_, __, checks) => {
  const linked = checks.match(/(?<=\(\.\.\/)[^)]+\.test\.ts/g) ?? [];
  expect(linked.filter((file) => !inRun.includes(file))).toEqual([]);
  // The simulator's seeds in `npm test` check each invariant, whose name is in code font.
  expect(checks).toMatch(/`[A-Z]\w+`|\.test\.ts\)/);
});
