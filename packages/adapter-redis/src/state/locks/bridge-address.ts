import type { PlaceAddress } from '@lockstep/state-machine';
import { DATABASES } from '../keyspace-numbers.ts';

export const redisAddress = (db: number): PlaceAddress => ({
  ...(db === 0 && { defaultLocation: (name) => name }),
  usage: (key) => ({ what: `key in database ${db}`, key }),
  misspelling(key) {
    // `lockstep locks` lists the key `job` of database 3 as `3:job`.
    const [, other, instead] = /^(0|[1-9]\d?):(.+)$/s.exec(key) ?? [];
    if (instead === undefined || Number(other) >= DATABASES) return undefined;
    const why = `'${other}:' would be part of the key; --redis-db ${other} selects a database`;
    return { why, instead, mayBeMeant: true };
  },
});
