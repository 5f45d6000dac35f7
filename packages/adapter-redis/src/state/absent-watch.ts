import {
  BinaryWriter,
  type Principal,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Waiter, WaiterKind } from '@lockstep/state-machine';
import { keyspaceOf } from './keyspaces.ts';
import type { WatchedKey } from './watched-key.ts';

/**
 * An absent key that is set and deleted again leaves no trace in the store. So before an EXEC that
 * watches absent keys, the member queues a waiter that leaves at any change to them. The member's
 * events cover the log up to that point, and the waiter covers the rest.
 */
export const absentWatchers: WaiterKind = { name: 'redis.sentry', serve: () => true };

export const isNoAbsentWatcher = ({ kind }: Waiter): boolean => kind !== absentWatchers.name;

/** More keys would stall apply. Above this limit, EXEC relies on the member's events alone. */
export const ABSENT_KEYS_MAX = 10_000;
/** The waiter expires after this time if its EXEC never arrives. */
const ABSENT_WATCH_MS = 60_000;
/** Steps per key, each of which gets a queue. */
const KEY_STEPS = 20;

type AbsentKey = Pick<WatchedKey, 'db' | 'key'>;

/** Returns the waiters' ids, one per database, or none if a key exists. */
export const watchAbsent: Procedure<readonly AbsentKey[], readonly number[]> = {
  id: ProcedureFamily.Redis + 4,
  version: 1,
  since: SINCE.redisAbsentWatch,
  name: 'redis.watch',
  readOnly: false,
  decode(reader) {
    const absent: AbsentKey[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      absent.push({ db: reader.u8(), key: reader.byteString() });
    }
    return absent;
  },
  run(tx, absent) {
    tx.spend(KEY_STEPS * absent.length);
    if (absent.some(({ db, key }) => tx.get(keyspaceOf(db), key) !== undefined)) return [];
    const deadline = tx.time + ABSENT_WATCH_MS;
    return [...new Set(absent.map(({ db }) => db))].map((db) => {
      const keys = absent.filter((one) => one.db === db).map(({ key }) => key);
      return tx.enqueueWaiter(absentWatchers.name, keyspaceOf(db), keys, deadline, new Uint8Array())
        .id;
    });
  },
};

export function encodeWatchAbsent(absent: readonly AbsentKey[], principal?: Principal): Uint8Array {
  const writer = writeCommandHead(
    new BinaryWriter(64),
    watchAbsent.id,
    watchAbsent.version,
    principal,
  );
  writer.varint(absent.length);
  for (const { db, key } of absent) writer.u8(db).byteString(key);
  return writer.copy();
}
