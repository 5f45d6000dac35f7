import type { AnyKeyspace, AppliedTransaction, StateView } from '@lockstep/state-machine';
import { describe, expect, test } from 'vitest';
import { Deletions } from '../src/archiver/deletions.ts';
import { expiredPieces } from '../src/archiver/retention.ts';
import type { NamedPiece } from '../src/format/index.ts';

describe('retention', () => {
  /** `s10@5` is a snapshot of index 10 at time 5, and `11-20@7` a log piece. Now is 100. */
  function expired(archive: string): string {
    const pieces = archive.split(' ').map((name) => {
      const [, first = 0, last, wallMax] = /^(?:s|(\d+)-)(\d+)@(\d+)$/.exec(name)!;
      return { name, first: Number(first), last: Number(last), wallMax: Number(wallMax) };
    }) as NamedPiece[];
    const [snapshots, logs] = [true, false].map((is) => pieces.filter((one) => !one.first === is));
    return expiredPieces(snapshots!, logs!, 100, 30)
      .map(({ name }) => name)
      .join(' ');
  }

  test.each([
    ['the only snapshot stays', 's10@5 11-20@6 21-30@7', ''],
    ['an old snapshot stays for the points after it', 's10@5 11-20@6 21-30@80 s30@80', ''],
    ['the rest goes', 's10@5 11-20@6 s25@7 21-30@8 31-40@90 s40@90', 's10@5 11-20@6'],
    ['the newest log piece stays', 's10@5 11-20@6 21-30@7 s35@8', 's10@5 11-20@6'],
    ['the clock went backwards', 's10@5 11-20@90 s20@6 21-30@7 s30@7 31-40@8', ''],
    ['the clock was far ahead once', 's10@5 11-20@900 s20@6 21-30@90', 's10@5 11-20@900'],
    ['this clock is far behind', 's10@500 11-20@600 s20@600 21-30@700', ''],
  ])('%s', (_, archive, expected) => {
    expect(expired(archive)).toBe(expected);
  });
});

describe('large deletions', () => {
  const keyspace = { name: 'etcd' } as AnyKeyspace;
  const [lasting, leased] = [0, 7].map((lease) => ({ lease, deadline: 0 }));
  const EVENTS: Record<string, object> = {
    '-': { kind: 'change', keyspace, previous: lasting },
    '+': { kind: 'change', keyspace, record: lasting },
    '=': { kind: 'change', keyspace, record: lasting, previous: lasting },
    l: { kind: 'change', keyspace, previous: leased },
    c: { kind: 'clear', keyspace },
  };

  /** Each word is an entry, 100 ms after the one before it. */
  function noted(size: number, entries: string): Deletions {
    const deletions = new Deletions();
    deletions.count({ size: () => size } as unknown as StateView, [keyspace]);
    for (const [at, word] of entries.split(' ').entries()) {
      const events = [...word].map((letter) => EVENTS[letter]);
      const transaction = { events, time: at * 100, wall: at } as AppliedTransaction;
      deletions.note(transaction, at + 1, at);
    }
    return deletions;
  }

  test.each([
    ['a flush, however small', 2, '= c', [[2, 2]]],
    ['a flush of nothing', 0, 'c', []],
    ['a flush soon after a single deletion', 9, '- c', [[2, 8]]],
    ['half of the keys', 10, '= = -----', [[3, 5]]],
    ['a tree, node by node, in a large store', 9000, `= ${'- '.repeat(150)}`, [[2, 150]]],
    ['a few of many', 9000, '-'.repeat(99), []],
    ['locks that are released', 500, 'l'.repeat(500), []],
    ['a queue', 4, '- + '.repeat(500), []],
    ['slow cleaning', 9000, `- ${'= '.repeat(11)}`.repeat(200), []],
  ])('%s', (_, size, entries, expected) => {
    const found = noted(size, entries).within(1, 9000);
    expect(found.map(({ index, keys }) => [index, keys])).toEqual(expected);
  });

  test('are in the pieces in which they were large and went on', () => {
    const deletions = noted(10, '= --- --- --- = =');
    expect(deletions.within(1, 2)).toEqual([]);
    expect(deletions.within(4, 5)).toEqual([
      { index: 2, wall: 1, revision: 1, keyspace: 'etcd', keys: 9, keysBefore: 10 },
    ]);
    expect(deletions.within(5, 6)).toEqual([]);
  });
});
