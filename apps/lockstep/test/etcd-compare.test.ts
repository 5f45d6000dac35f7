import { describe, expect, it } from 'vitest';
import { type Compared, vouchFor } from '../src/commands/migration/etcd/compare.ts';

const memberOf = (n: number, isLearner = false) => ({
  id: BigInt(n),
  name: `n${n}`,
  peerUrls: [],
  isLearner,
});
const FIVE = [1, 2, 3, 4, 5].map((n) => memberOf(n));

/** Member `n`, whose log and data end at `revision`. */
const directory = (n: number, revision: number, members = FIVE): Compared => ({
  path: `/n${n}`,
  self: memberOf(n),
  members,
  fingerprint: `at ${revision}`,
  wal: { clusterId: 1n, last: { index: revision, term: 2 } },
  versions: { revision },
});

describe("--compare of etcd's directories", () => {
  it.each([
    ['is behind', 8],
    ['is the same', 7],
    ['is ahead', 6],
  ])('advises neither of two of five, if the first %s', (_, revision) => {
    expect(() => vouchFor(directory(5, 7), [directory(4, revision)])).toThrow(
      /only 2 of etcd's 5 voting members.*Add --compare for at least 1 more of n1, n2, n3\./,
    );
  });

  it('counts no second copy and no learner', () => {
    const members = [...FIVE, memberOf(6, true)];
    const others = [4, 4, 5, 6].map((n) => directory(n, 7, members));
    expect(() => vouchFor(directory(5, 7, members), others)).toThrow("only 2 of etcd's 5");
  });

  it('counts the voters of the newest directory', () => {
    const own = directory(1, 3, FIVE.slice(0, 3));
    expect(() => vouchFor(own, [directory(2, 7)])).toThrow("only 2 of etcd's 5");
  });

  it('advises the newest of a majority', () => {
    expect(() => vouchFor(directory(5, 7), [directory(4, 8), directory(3, 9)])).toThrow(
      'Restore a copy of /n3 instead, with --name n5.',
    );
    expect(vouchFor(directory(3, 9), [directory(4, 8), directory(2, 9)])).toEqual([
      'Warning: n4 (revision 8) is behind. Restore it from a copy of /n3.',
      'n2 has the same data.',
    ]);
  });

  it('prefers a later term to a longer log', () => {
    const later = { ...directory(3, 8), wal: { clusterId: 1n, last: { index: 8, term: 3 } } };
    expect(() => vouchFor(directory(5, 9), [directory(4, 9), later])).toThrow('a copy of /n3');
  });

  it('advises neither of two with the same log and different data', () => {
    const damaged = { ...directory(4, 9), fingerprint: 'other' };
    expect(() => vouchFor(directory(5, 9), [damaged, directory(3, 9)])).toThrow('one is damaged');
  });
});
