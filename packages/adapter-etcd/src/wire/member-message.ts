import type { MemberRecord } from '@lockstep/state-machine';
import type { Member } from '../gen/rpc.ts';

/** A member as etcd shows it. Addresses in its record have a scheme unless that is `http`. */
export function memberMessage(record: MemberRecord, peerScheme = 'http'): Member {
  const client = record.addresses.etcd ?? '';
  const clientScheme = client.includes('://') ? '' : 'http://';
  return {
    ID: record.etcdId,
    // Clients take a member for started when it has a name: it has published itself by then.
    name: record.version === '' ? '' : record.name,
    peerURLs: record.peerAddress === '' ? [] : [`${peerScheme}://${record.peerAddress}`],
    clientURLs: client === '' ? [] : [clientScheme + client],
    isLearner: record.learner,
  };
}
