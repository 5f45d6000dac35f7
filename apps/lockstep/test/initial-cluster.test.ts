import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { openMemberData } from '../src/member/data.ts';
import { hex64, initialClusterOf, overruledFlags } from '../src/member/initial-cluster.ts';
import { judgeList } from '../src/member/updated-list.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const settingsOf = (flags: Record<string, string>) => resolveSettings(flags, {}, {});

describe('the initial members of a cluster', () => {
  it.each([
    [{ 'listen-peer': '0.0.0.0:2380' }],
    [{ 'listen-peer': '[::]:2380' }],
    [{ 'advertise-peer': '0.0.0.0:2380' }],
    [{ 'initial-cluster': 'n1=0.0.0.0:2380' }],
  ])('never publishes an address that is nowhere: %j', (flags) => {
    expect(() => initialClusterOf(settingsOf(flags))).toThrow(
      /is not accepted; .*--advertise-peer/,
    );
  });

  it('takes the advertised address of a member that listens everywhere', () => {
    const flags = { 'listen-peer': '0.0.0.0:2380', 'advertise-peer': 'n1.example:2380' };
    expect(initialClusterOf(settingsOf(flags)).self.peerAddress).toBe('n1.example:2380');
  });
});

describe('an existing data directory', () => {
  const path = temporaryDirectory(afterAll, 'lockstep-test-');

  const open = async (flags: Record<string, string> = {}) => {
    const settings = settingsOf({ 'data-dir': path, ...flags });
    const data = await openMemberData(settings, () => {});
    await data.release();
    return { ...data, warnings: overruledFlags(settings, data.initial) };
  };

  it('keeps its identity when it is started with other flags, and says which', async () => {
    const first = await open();
    expect(first.warnings).toEqual([]);
    const moved = await open({ 'listen-peer': '127.0.0.1:9999', 'initial-cluster-token': 'other' });
    expect({ ...moved.initial, floor: moved.directory.identity.restoredFloor }).toEqual(
      first.initial,
    );
    expect(moved.incarnation).toBe(first.incarnation + 1);
    expect(moved.warnings).toEqual([
      '--listen-peer is 127.0.0.1:9999, but the cluster knows this member at 127.0.0.1:2380',
      "--initial-cluster-token differs from the data directory's token 'lockstep-cluster'",
    ]);
    expect((await open({ 'listen-peer': '0.0.0.0:2380' })).warnings).toEqual([]);
    expect(moved.directory.identity.cluster).toBe(hex64(first.initial.clusterId));
  });

  it('is refused to a member of another name or cluster', async () => {
    await open();
    await expect(open({ name: 'n2' })).rejects.toMatchObject({ code: 'DATA_DIRECTORY_MISMATCH' });
    const initial = { 'initial-cluster': 'n1=127.0.0.1:9999' };
    await expect(open(initial)).rejects.toMatchObject({ code: 'DATA_DIRECTORY_MISMATCH' });
    const same = { 'initial-cluster': 'n1=127.0.0.1:2380' };
    expect((await open(same)).initial).toEqual((await open()).initial);
  });

  it('keeps its identity with a list that has grown, unless the token differs', async () => {
    const { initial } = await open();
    const grown = { 'initial-cluster': 'a=127.0.0.1:9999,n1=http://127.0.0.1:2380' };
    expect((await open(grown)).initial).toEqual(initial);
    await expect(open({ ...grown, 'initial-cluster-token': 'other' })).rejects.toMatchObject({
      code: 'DATA_DIRECTORY_MISMATCH',
    });
  });
});

it.each([
  ['the current members', 'a=h:1,b=h:2,c=h:3', undefined],
  ['fewer members', 'a=h:1', undefined],
  ['a member that is not added yet', 'a=h:1,b=h:2,c=h:3,d=h:4', false],
  ['non-members that are half of it', 'a=h:1,d=h:4', false],
  ['non-members that are a majority', 'a=h:1,b=x:2,c=x:3', true],
])('an updated list with %s', (_, list, isRefused) => {
  const members = ['h:1', 'h:2', 'h:3'].map((peerAddress) => ({ peerAddress }));
  expect(judgeList(list, members)?.isRefused).toBe(isRefused);
});
