import { expect, test } from 'vitest';
import { listZookeeperLocks } from '../src/index.ts';
import { ServerWorld } from './server-world.ts';

/** Each list of nodes is made by a session of its own; those that end in - or _ get a number. */
function locksOf(parents: string[], ...sessions: string[][]): string[] {
  const world = new ServerWorld();
  for (const parent of parents) world.connect().create(parent);
  for (const paths of sessions) {
    const client = world.connect();
    for (const path of paths) client.create(path, '', /[-_]$/.test(path) ? 3 : 1);
  }
  const initials = (some: readonly { holder: string }[]) =>
    some.map(({ holder }) => holder.split(' ')[1]![0]).join('');
  return listZookeeperLocks(world.machine).map(
    (row) => `${row.name}: ${initials([row, ...row.sharers])} before ${initials(row.queue)}`,
  );
}

test.each([
  ['__READ__', '__WRIT__'],
  ['__rlock__', '__lock__'],
  ['-read-', '-write-'],
])('readers (%s) hold together up to the first writer', (read, write) => {
  const line = (...kinds: string[]) =>
    locksOf(['/l'], ...kinds.map((kind, i) => [`/l/${'dcba'[i]}${kind}`]));
  expect(line(read, read, write, read)).toEqual(['/l: dc before ba']);
  expect(line(write, read, read)).toEqual(['/l: d before cb']);
  expect(line(read, read)).toEqual(['/l: dc before ']);
});

test("who waits for Curator's semaphore has a lease node already, and holds nothing", () => {
  const locks = locksOf(
    ['/s', '/s/leases', '/s/locks'],
    ['/s/leases/a-lease-'],
    ['/s/leases/b-lease-'],
    ['/s/locks/c-lock-', '/s/leases/c-lease-'],
    ['/s/locks/d-lock-'],
  );
  expect(locks).toEqual(['/s: ab before cd']);
});

test("kazoo's semaphore is known by the lock beside it", () => {
  const locks = locksOf(
    ['/s', '/s-__lock__', '/other', '/other/locks'],
    [`/s/${'a'.repeat(32)}`, `/other/${'a'.repeat(32)}`],
    [`/s/${'b'.repeat(32)}`],
    ['/s-__lock__/c__lock__', '/other/locks/d-'],
  );
  expect(locks).toEqual(['/other/locks: d before ', '/s: ab before c']);
});
