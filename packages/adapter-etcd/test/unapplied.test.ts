// Entries of etcd's log, tried against its database. test/interop/etcd/move has real directories.
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { describe, expect, it } from 'vitest';
import { AlarmRequest_AlarmAction as Action, AlarmType } from '../src/gen/rpc.ts';
import { type Membership, memberChangeOf, membersAfter } from '../src/migration/members.ts';
import { type Applied, findUnapplied } from '../src/migration/unapplied.ts';
import type { WalEntry } from '../src/migration/wal.ts';

type Entry = Pick<WalEntry, 'type' | 'data'>;

function message(fields: Record<number, number | string | Uint8Array>): Uint8Array {
  const writer = new BinaryWriter();
  for (const [field, value] of Object.entries(fields)) {
    if (typeof value === 'number') writer.tag(Number(field), WireType.Varint).uint64(value);
    else writer.tag(Number(field), WireType.LengthDelimited).bytes(Buffer.from(value));
  }
  return writer.finish();
}

const request = (field: number, fields: Parameters<typeof message>[0]): Entry => ({
  type: 0,
  data: message({ [field]: message(fields) }),
});
const memberChange = (kind: number, id: number, context: object): Entry => ({
  type: 1,
  data: message({ 2: kind, 3: id, 4: JSON.stringify({ id, ...context }) }),
});
const add = (id: number, url = 'http://c:2380', isLearner = false) =>
  memberChange(isLearner ? 3 : 0, id, { peerURLs: [url], isLearner });
const remove = (id: number): Entry => ({ type: 1, data: message({ 2: 1, 3: id }) });
const promote = (id: number) => memberChange(0, id, { isPromote: true });
const update = (id: number, ...peerURLs: string[]) => memberChange(2, id, { peerURLs });
const announce = (id: number, name: string) => request(1301, { 1: id, 2: message({ 1: name }) });
const putV2 = (path: string, value: string): Entry => ({
  type: 0,
  data: message({ 1: 7, 2: 'PUT', 3: path, 4: value }),
});
const announceV2 = (id: number, name: string) =>
  putV2(`/0/members/${id.toString(16)}/attributes`, JSON.stringify({ name }));
const grant = (id: number, ttl: number) => request(8, { 1: ttl, 2: id });
const revoke = (id: number) => request(9, { 1: id });
const alarm = (action: Action, type: AlarmType, id = VOTER) =>
  request(10, { 1: action, 2: id, 3: type });

const [VOTER, LEARNER, REMOVED, LEASE] = [0xa1, 0xb2, 0xc3, 5];
const DATABASE: Applied = {
  revision: 9,
  compacted: 1,
  leases: new Map([[BigInt(LEASE), 60]]),
  isAuthEnabled: false,
  isFull: false,
  live: () => [],
};

const missingIn = (entries: readonly Entry[]): number | undefined =>
  findUnapplied(
    entries.map((entry, i) => ({ ...entry, index: i + 1, term: 2 })),
    DATABASE,
  );

describe("an entry after the index of etcd's database", () => {
  it.each<[string, Entry[], number]>([
    ['raises the alarm CORRUPT', [alarm(Action.ACTIVATE, AlarmType.CORRUPT)], 1],
    [
      'raises the alarm CORRUPT, and only another alarm is disarmed',
      [
        alarm(Action.ACTIVATE, AlarmType.CORRUPT),
        alarm(Action.DEACTIVATE, AlarmType.NOSPACE),
        alarm(Action.DEACTIVATE, AlarmType.CORRUPT, LEARNER),
        alarm(Action.GET, AlarmType.CORRUPT),
      ],
      1,
    ],
    ['grants a lease again with another TTL', [revoke(LEASE), grant(LEASE, 600)], 2],
    [
      'grants a lease again, before a grant that fails',
      [revoke(LEASE), grant(LEASE, 600), grant(LEASE, 60)],
      2,
    ],
    ['revokes a lease', [grant(LEASE, 60), revoke(LEASE)], 2],
    ['grants a lease', [grant(6, 60)], 1],
    ['is of an unknown kind', [request(12, {})], 1],
  ])('is missing if it %s', (_, entries, index) => {
    expect(missingIn(entries)).toBe(index);
  });

  it.each<[string, Entry[]]>([
    [
      'no alarm left',
      [alarm(Action.ACTIVATE, AlarmType.CORRUPT), alarm(Action.DEACTIVATE, AlarmType.CORRUPT)],
    ],
    ['the last TTL', [grant(LEASE, 600), revoke(LEASE), grant(LEASE, 60)]],
    ['the lease, so that its grant fails', [grant(LEASE, 600), grant(LEASE, 700)]],
    ['all but a key of the v2 API', [putV2('/1/key', 'value')]],
  ])('is not missing if the database has %s', (_, entries) => {
    expect(missingIn(entries)).toBeUndefined();
  });
});

describe("the members after entries of etcd's log", () => {
  const BEFORE: Membership = {
    members: [
      { id: BigInt(VOTER), name: 'a', peerUrls: ['http://a:2380'], isLearner: false },
      { id: BigInt(LEARNER), name: 'b', peerUrls: ['http://b:2380'], isLearner: true },
    ],
    removed: [BigInt(REMOVED)],
  };
  const [A, B, NEW] = ['a http://a:2380', 'b http://b:2380 learner', 0xd4];
  const after = (entries: Entry[], stored = BEFORE): string[] => {
    const changes = entries.flatMap(({ type, data }) => memberChangeOf(type, data) ?? []);
    return membersAfter(BEFORE, changes, stored).map(
      ({ name, peerUrls, isLearner }) => `${name} ${peerUrls}${isLearner ? ' learner' : ''}`,
    );
  };

  it.each<[string, Entry[], string[]]>([
    ['the last URLs', [update(VOTER, 'x'), update(VOTER, 'y', 'z')], ['a y,z', B]],
    ["a URL beside the member's own", [update(VOTER, 'http://a:2380', 'x')], [`${A},x`, B]],
    ['a promotion', [promote(LEARNER), promote(VOTER)], [A, 'b http://b:2380']],
    ['a member that has not started', [add(NEW, 'x')], [A, B, ' x']],
    ['a new name', [announceV2(VOTER, 'old'), announce(VOTER, 'new')], ['new http://a:2380', B]],
    ['a name from the v2 API', [add(NEW, 'x'), announceV2(NEW, 'd')], [A, B, 'd x']],
    ['a removal', [remove(LEARNER), announce(LEARNER, 'b'), add(LEARNER)], [A]],
    [
      'a learner in the place of another',
      [remove(LEARNER), add(NEW, 'x', true)],
      [A, ' x learner'],
    ],
  ])('have %s', (_, entries, members) => {
    expect(after(entries)).toEqual(members);
  });

  it.each<[string, Entry[]]>([
    ['a removed id', [add(REMOVED), update(REMOVED, 'x'), announce(REMOVED, 'c')]],
    ['an id that exists', [add(VOTER)]],
    ['an unknown id', [update(NEW, 'x'), promote(NEW), remove(NEW)]],
    ["another member's URL", [add(NEW, 'http://a:2380'), update(LEARNER, 'http://a:2380')]],
    ['a second learner', [add(NEW, 'x', true)]],
  ])('are unchanged by %s, which etcd refuses', (_, entries) => {
    expect(after(entries)).toEqual([A, B]);
  });

  it('have a second learner that the database knows', () => {
    const stored = { members: [], removed: [BigInt(NEW)] };
    expect(after([add(NEW, 'x', true)], stored)).toEqual([A, B, ' x learner']);
  });
});
