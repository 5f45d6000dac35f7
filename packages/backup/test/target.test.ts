import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { MemoryTarget, openTarget, parseTarget } from '../src/index.ts';
import { testTarget } from './target-suite.ts';

const root = temporaryDirectory(afterAll, 'lockstep-target-');
const fresh = (): string => mkdtempSync(join(root, 'a'));

describe('memory', () => testTarget(async () => new MemoryTarget()));

describe('a directory', () => {
  testTarget(() => openTarget(join(fresh(), 'not', 'yet')));

  test('loses the partial files of a crash, but not those of another writer', async () => {
    const partial = join(fresh(), '.partial');
    mkdirSync(partial);
    for (const name of ['crashed', 'running']) writeFileSync(join(partial, name), 'x');
    utimesSync(join(partial, 'crashed'), 1, 1);
    await (await openTarget(join(partial, '..'))).put('a', []);
    expect(readdirSync(partial)).toEqual(['running']);
  });

  test.each([
    ['755', '700', '600'],
    ['770', '770', '640'],
    ['2775', '770', '640'],
    ['777', '700', '600'],
    ['2777', '770', '640'],
    ['1777', '700', '600'],
  ])('with mode %s gets folders with %s and files with %s', async (mode, folders, files) => {
    const share = fresh();
    chmodSync(share, mode);
    await (await openTarget(share)).put('a/b/c', []);
    const modeOf = (name: string) => (statSync(join(share, name)).mode & 0o777).toString(8);
    expect(['.partial', 'a/b', 'a/b/c'].map(modeOf)).toEqual([folders, folders, files]);
  });

  test('that is a file is named', async () => {
    const file = join(fresh(), 'file');
    writeFileSync(file, '');
    await expect((await openTarget(file)).put('a', [])).rejects.toThrow(
      `cannot write ${file}/a: a part of the path is a file`,
    );
  });
});

test('an address has several spellings, and a refusal does not repeat it', () => {
  for (const url of ['s3://b/p/q', 'S3://b/p/q/', 's3://b//p//q']) {
    expect(parseTarget(url)).toEqual({ bucket: 'b', prefix: 'p/q' });
  }
  expect(parseTarget('file:///a%20b')).toEqual({ directory: '/a b' });
  const refused = [
    's3://k:secret@b/p',
    's3://b/p?key=secret',
    'https://secret/b',
    's3:/b',
    's3://',
  ];
  for (const url of [...refused, '', 's3://b/../p']) {
    expect(() => parseTarget(url), url).toThrow(/^(?!.*secret)/);
  }
});
