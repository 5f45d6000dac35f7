// What a member knows, and tells, about the hosts that peer certificates must name.
import { expect, it } from 'vitest';
import { hex64, initialClusterOf } from '../src/member/initial-cluster.ts';
import { describeToNonMember } from '../src/member/introduction.ts';
import { entryIntoEnsemble, membershipRefusal } from '../src/member/joining.ts';
import { KnownAddresses } from '../src/member/known-addresses.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const settingsOf = (list: string) => resolveSettings({ 'initial-cluster': list }, {}, {});
const ENSEMBLE = settingsOf('n1=a:1:participant,n2=b:1:participant');

function listed(known: KnownAddresses, records: Record<number, string>, removed: number[] = []) {
  const all = known.all(
    Object.entries(records).map(([id, peerAddress]) => ({ id: Number(id), peerAddress })),
    removed.map((id) => ({ id })),
  );
  return all.flatMap(({ id, address }) => (address === '' ? [] : `${id}=${address}`)).sort();
}

it('a host is known from the list, the records and the peers, until it is out of date', () => {
  const known = new KnownAddresses(initialClusterOf(settingsOf('n1=a:1,n2=b:1')));
  expect(listed(known, {})).toEqual(['1=a:1', '2=b:1']);
  known.heard([{ id: 3, peerAddress: 'c:1' }]);
  expect(listed(known, { 1: 'a:1', 2: 'moved:1' })).toEqual(['1=a:1', '2=moved:1', '3=c:1']);
  expect(listed(known, { 1: 'a:1', 3: 'c:1' }, [2])).toEqual(['1=a:1', '3=c:1']);
  expect(listed(known, { 1: 'a:1', 3: 'moved:1' }, [2])).toEqual(['1=a:1', '3=moved:1']);
});

it("in an ensemble, the server's own list counts beside the records", () => {
  const known = new KnownAddresses(initialClusterOf(ENSEMBLE));
  expect(listed(known, { 1: '', 2: 'alias:1' })).toEqual(['1=a:1', '2=alias:1', '2=b:1']);
});

it('a non-member learns only that the cluster exists, and who was removed', () => {
  const initial = initialClusterOf(ENSEMBLE);
  const members = [{ id: 1, name: 'n1', peerAddress: '', learner: false, dataDirectory: '' }];
  const cluster = hex64(initial.clusterId);
  const told = describeToNonMember(
    { cluster, token: 't', members, removed: [3], voters: [1] },
    'no',
  );
  expect(JSON.stringify(told)).not.toMatch(/"t"|n1/);
  expect(entryIntoEnsemble(ENSEMBLE, initial, told!)).toBeUndefined();
  expect(membershipRefusal(told!, 3, 'uuid')?.code).toBe('MEMBER_REMOVED');
});
