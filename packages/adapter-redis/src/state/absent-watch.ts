import { BinaryWriter, ProcedureFamily, writeCommandHead } from '@lockstep/model';
import type { Procedure, Waiter, WaiterKind } from '@lockstep/state-machine';
import { keyspaceOf } from './keyspaces.ts';
import type { WatchedKey } from './watched-key.ts';

/**
 * That an absent key was set and deleted again leaves no trace in the store. So an EXEC that
 * watches one first posts a sentry there: a waiter that leaves at any change of its keys. Up to
 * that place in the log the member's events tell, from there on the sentry does.
 */
export const sentries: WaiterKind = { name: 'redis.sentry', serve: () => true };

export const isNoSentry = ({ kind }: Waiter): boolean => kind !== sentries.name;

export const SENTRY_LEVEL = 2;
/** To post at more would hold up others: their EXEC relies on the member's events alone. */
export const SENTRY_KEYS_MAX = 10_000;
/** A sentry whose EXEC never comes leaves after this time. */
const SENTRY_MS = 60_000;
/** A queue is made for each key. */
const KEY_STEPS = 20;

type Place = Pick<WatchedKey, 'db' | 'key'>;

/** Answers the numbers of the sentries, one for each database; none when a key is there. */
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

/** The command that posts sentries at these keys. */
export function encodeSentries(places: readonly Place[]): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), postSentries.id, postSentries.version);
  writer.varint(places.length);
  for (const { db, key } of places) writer.u8(db).byteString(key);
  return writer.copy();
}
