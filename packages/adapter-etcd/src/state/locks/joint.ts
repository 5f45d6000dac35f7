// The etcd key of a joint hold is an ordinary contender in etcd's recipe.
import { type ByteString, fromByteString, NO_LEASE } from '@lockstep/model';
import { type Blocker, bindingIndex, hasBindings, type JointQueue } from '@lockstep/state-machine';
import { ETCD, type EtcdRecord, etcdValue, recordLeaseId } from '../keyspace.ts';
import { MIRROR } from './bridge-claims.ts';
import { isMirrorName, isNamedAfterLease, leaseHex } from './recognize.ts';

/** The search for a contender ends this many keys after the first blocker of another kind. */
const VISITS_MAX = 1000;

/** The rule of the client libraries. Undefined for a contender of a lock further down. */
function kindOf(
  name: ByteString,
  key: ByteString,
  record: EtcdRecord,
): Blocker['kind'] | undefined {
  const isContender =
    record.lease === NO_LEASE ? isMirrorName(key) : isNamedAfterLease(key, record);
  if (isContender) return key.includes('/', name.length + 1) ? undefined : 'contender';
  if (record.lease === NO_LEASE) return 'data';
  // Other recipes write the lease's id elsewhere in the key, or in decimal.
  const id = recordLeaseId(record);
  return key.includes(leaseHex(id)) || key.includes(String(id)) ? 'contender' : 'leased';
}

export const jointQueue: JointQueue = {
  enqueue(tx, location, { key: given, value, lease }) {
    const key = given || `${location}/${MIRROR}${tx.nextRevision}`;
    tx.put(ETCD, key, etcdValue(fromByteString(value), tx.lease(lease)?.id ?? 0n), { lease });
    return key;
  },
  bridgedAbove: (reader, location) =>
    hasBindings(reader) ? bindingIndex(reader).placeAbove(ETCD.id, location)?.lock.name : undefined,
  blockerOf(reader, name, { createRevision }) {
    let found: Blocker | undefined;
    let visitsLeft = VISITS_MAX;
    // `0` is the byte after the slash.
    reader.range(ETCD, `${name}/`, `${name}0`, (key, record) => {
      const kind = record.createRevision < createRevision ? kindOf(name, key, record) : undefined;
      if (kind === 'contender' || (kind && found?.kind !== 'data')) found = { key, kind };
      return kind !== 'contender' && (found === undefined || --visitsLeft > 0);
    });
    return found;
  },
};
