import { randomUUID } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { newDirectoryId, twoClusters } from '../src/member/started-empty.ts';

function directoryOf(day: number): string {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.UTC(2026, 0, day));
  const id = newDirectoryId();
  now.mockRestore();
  return id;
}

/** The members n1, n2 and n3 have these directories. '' has never started. */
const cluster = (directories: string[], { id = 'a', ids = [1, 2, 3], floor = undefined } = {}) => ({
  cluster: id,
  floor,
  members: directories.map((dataDirectory, i) => ({
    id: ids[i],
    name: `n${i + 1}`,
    dataDirectory,
  })),
});

const first = [1, 1, 1].map(directoryOf);
const second = [directoryOf(2), directoryOf(2), ''];
const old = () => [randomUUID(), randomUUID(), randomUUID()];

it.each([
  ['of this release', cluster(first), cluster(second)],
  ['of 0.10.0', cluster(old()), cluster([2, 2, 2].map(directoryOf))],
  ['of 0.10.0, as is the empty one', cluster(old()), cluster([...old().slice(1), ''])],
  ['restored', cluster(first, { id: 'b', ids: [4, 5, 6] }), cluster(second, { floor: 9 })],
])('both sides agree on the earlier cluster, if it is %s', (_, earlier, later) => {
  expect(twoClusters(earlier, later)).toEqual({ earlier, later });
  expect(twoClusters(later, earlier)).toEqual({ earlier, later });
});

it.each([
  ['a member that lags', cluster([first[0], '', ''])],
  ['a replaced member', cluster([second[0], ...first.slice(1)], { ids: [4, 2, 3] })],
  ['a restore', cluster(second, { id: 'b', ids: [4, 5, 6] })],
])('%s is not taken for an empty start', (_, other) => {
  const own = cluster(first, { floor: 9 });
  expect([twoClusters(own, other), twoClusters(other, own)]).toEqual([undefined, undefined]);
});
