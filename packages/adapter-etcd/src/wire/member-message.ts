import type { MemberRecord } from '@lockstep/state-machine';
import type { Member } from '../gen/rpc.ts';

/** A member as etcd shows it. Addresses in its record have a scheme unless that is `http`. */
export function memberMessage(record: MemberRecord, peerScheme = 'http'): Member {
  const client = record.addresses.etcd ?? '';
  const clientScheme = client.includes('://') ? '' : 'http://';
  return {
    ID: record.etcdId,
    // Clients treat a member with a name as started, so hide it until the member has joined.
    name: record.version === '' ? '' : record.name,
    peerURLs: record.peerAddress === '' ? [] : [`${peerScheme}://${record.peerAddress}`],
    clientURLs: client === '' ? [] : [clientScheme + client],
    isLearner: record.learner,
  };
}
