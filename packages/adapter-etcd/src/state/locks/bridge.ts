import { fromByteString, NO_LEASE, toByteString } from '@lockstep/model';
import { BRIDGED_OWNER_BYTES_MAX, type QueuePlace } from '@lockstep/state-machine';
import { ETCD, valueBytes } from '../keyspace.ts';
import { etcdAddress } from './bridge-address.ts';
import { isOccupied, MIRROR, unservedKeys } from './bridge-claims.ts';
import { jointQueue } from './joint.ts';

/** etcd's recipe: of the keys under `NAME/`, the one with the lowest create revision holds. */
export const etcdPlace: QueuePlace = {
  name: 'etcd',
  form: 'queue',
  keyspace: ETCD,
  joint: jointQueue,
  ...etcdAddress,
  isLocation: () => true,
  locate(key) {
    const slash = key.lastIndexOf('/');
    if (slash < 0) return undefined;
    return { location: key.slice(0, slash), isMirror: key.startsWith(MIRROR, slash + 1) };
  },
  unserved: unservedKeys,
  ownerOf(reader, key) {
    const value = valueBytes(reader.get(ETCD, key)!.value).subarray(0, BRIDGED_OWNER_BYTES_MAX);
    return toByteString(value) || key.slice(key.lastIndexOf('/') + 1);
  },
  addMirror(tx, location, { ticket, owner, ownKey, isLost }) {
    if (!isLost && isOccupied(tx, location)) return undefined;
    if (ownKey !== undefined && !isLost) return '';
    const key = `${location}/${MIRROR}${ticket}`;
    tx.put(ETCD, key, fromByteString(owner), {
      lease: NO_LEASE,
      ...(isLost && { createRevision: ticket }),
    });
    return key;
  },
  remove(tx, key) {
    tx.delete(ETCD, key);
    return true;
  },
};
