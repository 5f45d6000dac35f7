import { BinaryWriter, ProcedureFamily, writeCommandHead } from '@lockstep/model';
import type { Procedure, Waiter, WaiterKind } from '@lockstep/state-machine';
import { keyspaceOf } from './keyspaces.ts';
import type { WatchedKey } from './watched-key.ts';

/**
 * An absent key that is set and deleted again leaves no trace in the store. So before an EXEC that
 * watches absent keys, the member queues a waiter that leaves at any change to them. The member's
 * events cover the log up to that point, and the waiter covers the rest.
 */
export const sentries: WaiterKind = { name: 'redis.sentry', serve: () => true };

export const isNoSentry = ({ kind }: Waiter): boolean => kind !== sentries.name;

export const SENTRY_LEVEL = 2;
/** More keys would stall apply. Above this limit, EXEC relies on the member's events alone. */
export const SENTRY_KEYS_MAX = 10_000;
/** The waiter expires after this time if its EXEC never arrives. */
const SENTRY_MS = 60_000;
/** Steps per key, each of which gets a queue. */
const KEY_STEPS = 20;

type Place = Pick<WatchedKey, 'db' | 'key'>;

/** Returns the waiters' ids, one per database, or none if a key exists. */
export const postSentries: Procedure<readonly Place[], readonly number[]> = {
  id: ProcedureFamily.Redis + 4,
  version: 1,
  since: SENTRY_LEVEL,
  name: 'redis.watch',
  readOnly: false,
  decode(reader) {
    const places: Place[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      places.push({ db: reader.u8(), key: reader.byteString() });
    }
    return places;
  },
  run(tx, places) {
    tx.spend(KEY_STEPS * places.length);
    if (places.some(({ db, key }) => tx.get(keyspaceOf(db), key) !== undefined)) return [];
    const deadline = tx.time + SENTRY_MS;
    return [...new Set(places.map(({ db }) => db))].map((db) => {
      const keys = places.filter((place) => place.db === db).map(({ key }) => key);
      return tx.enqueueWaiter(sentries.name, keyspaceOf(db), keys, deadline, new Uint8Array()).id;
    });
  },
};

export function encodeSentries(places: readonly Place[]): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), postSentries.id, postSentries.version);
  writer.varint(places.length);
  for (const { db, key } of places) writer.u8(db).byteString(key);
  return writer.copy();
}
