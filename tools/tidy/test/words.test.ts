import { expect, it } from 'vitest';
import { checkWords } from '../src/words.ts';

const PATH = 'packages/replica/src/a.ts';
const found = (text: string, path = PATH, kept = {}) =>
  checkWords(path, text, kept).map(({ why }) => /"(\w+)"/.exec(why)![1]);

it('refuses retired words in names, comments and paths, but not within other words', () => {
  expect(found('const openDoor = IMAGE_BYTES; // its twin')).toEqual(['Door', 'IMAGE', 'twin']);
  expect(found('', 'packages/replica/src/image/a.ts')).toEqual(['image']);
  expect(found('interface Information { outstanding: boolean; found: number }')).toEqual([]);
});

it('accepts aliases, and a kept name in its own folder only', () => {
  expect(found('export type Door = Server;', 'packages/replica/src/deprecated.ts')).toEqual([]);
  const kept = { 'packages/replica': ['viewImage'] };
  expect(found('viewImage(viewImages)', PATH, kept)).toEqual(['Images']);
  expect(found('viewImage()', 'packages/raft/src/a.ts', kept)).toEqual(['Image']);
});
