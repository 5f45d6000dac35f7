import { fromByteString } from '@lockstep/model';
import type { KeyPlace, KeyspaceDefinition } from '@lockstep/state-machine';
import { putEntry } from '../entry-writes.ts';
import { ENTRIES, type Hold, KEY_BYTES_MAX, KEY_HOLDS, NAMED_HOLDS } from '../keyspaces.ts';
import { keyAddress, namedAddress } from './bridge-address.ts';
import { breakHold } from './end-hold.ts';
import { heldKeyAt, holdPlaceOf, MIRROR_SESSION } from './recognize.ts';
import { placeName, unservedIn } from './unserved-claims.ts';

/** Go's Lock refuses a key with other flags. */
export const LOCK_FLAGS = 3304740253564472344n;

function placeOf(keyspace: KeyspaceDefinition<Hold>): KeyPlace {
  return {
    name: placeName(keyspace),
    form: 'key',
    keyspace,
    isLocation(location) {
      const key = heldKeyAt(keyspace, location);
      return key.length <= KEY_BYTES_MAX && holdPlaceOf(key)[0] === keyspace;
    },
    ownerOf: (reader, location) => reader.get(keyspace, location)!.value.session,
    isDelay: ({ value }) => (value as Hold).session === '',
    unserved: unservedIn(keyspace),
    putMirror(tx, location, owner) {
      const key = heldKeyAt(keyspace, location);
      const present = tx.get(ENTRIES, key)?.value;
      const session = MIRROR_SESSION;
      tx.put(keyspace, location, { session, since: tx.time, ownsEntry: present === undefined });
      const value = fromByteString(`bridge ${owner}`);
      putEntry(tx, key, { value, flags: LOCK_FLAGS, lockIndex: 1, ...present, session });
    },
    remove(tx, location) {
      breakHold(tx, heldKeyAt(keyspace, location));
      return true;
    },
  };
}

/** `consul` is the lock that `consul lock LOCATION` takes, and `consul/key` any other key. */
export const consulPlaces: readonly KeyPlace[] = [
  { ...placeOf(NAMED_HOLDS), ...namedAddress },
  { ...placeOf(KEY_HOLDS), ...keyAddress },
];
