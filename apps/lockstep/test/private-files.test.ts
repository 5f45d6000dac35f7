import { chmodSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { makePrivate } from '../src/member/ownership.ts';

/** A name that ends with a slash is a directory. All are open to other users. */
function tree(...names: string[]) {
  const root = temporaryDirectory(onTestFinished, 'lockstep-private-');
  for (const name of names) {
    if (name.endsWith('/')) mkdirSync(join(root, name));
    else writeFileSync(join(root, name), '');
    chmodSync(join(root, name), name.endsWith('/') ? 0o755 : 0o644);
  }
  function modesAfterStart(): string {
    makePrivate(join(root, 'data'), expect.unreachable);
    return names.map((name) => (statSync(join(root, name)).mode & 0o777).toString(8)).join(' ');
  }
  return { root, modesAfterStart };
}

it('closes a data directory and its files', () => {
  const { modesAfterStart } = tree('data/', 'data/lock', 'data/images/', 'data/images/1.ldb');
  expect(modesAfterStart()).toBe('700 600 700 600');
});

it("leaves other programs' files, and the directory that they need", () => {
  expect(tree('data/', 'data/myid', 'data/images/').modesAfterStart()).toBe('755 644 700');
});

it('closes a checkpoint on another disk, but follows no link inside it', () => {
  const { root, modesAfterStart } = tree('data/', 'disk/', 'disk/1.ldb', 'other');
  symlinkSync(join(root, 'disk'), join(root, 'data/images'));
  symlinkSync(join(root, 'other'), join(root, 'disk/link'));
  expect(modesAfterStart()).toBe('700 700 600 644');
});
