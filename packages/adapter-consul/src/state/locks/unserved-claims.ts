// The claims of Consul clients that a bridge cannot queue. Apply decides by these rules, so a
// change needs a new feature level.
import type { ByteString } from '@lockstep/model';
import {
  type KeyspaceDefinition,
  lockPlaceAt,
  type StateReader,
  type UnservedClaim,
} from '@lockstep/state-machine';
import { ENTRIES, type Entry, type Hold, KEY_HOLDS, NAMED_HOLDS } from '../keyspaces.ts';
import type { Operation } from '../operation.ts';
import { heldKeyAt, holdOf, holdPlaceOf, LOCK_SUFFIX, MIRROR_SESSION } from './recognize.ts';

/** Go's Semaphore sets these flags on each of its keys. */
export const SEMAPHORE_FLAGS = 16210313421097356768n;
/** `unserved` reads no more keys than this. */
const READ_KEYS_MAX = 10_000;

export const Unserved = {
  Semaphore: "A client used Consul's semaphore, as `consul lock -n` does.",
  Cas: 'A client wrote the key by check-and-set without holding it, as locks without a session do.',
  Suffix:
    "A client acquired a key that ends with /.lock, which the bridge's pattern does not guard. " +
    "Bridge such keys with `--consul 'PREFIX*/.lock'`.",
} as const;

export const placeName = (keyspace: KeyspaceDefinition<Hold>): string =>
  keyspace === NAMED_HOLDS ? 'consul' : 'consul/key';

/** The claim that `key` makes on `bridged`, if a bridge covers `bridged`. */
export function claimOn(
  reader: StateReader,
  bridged: ByteString,
  cause: string,
  key = bridged,
): UnservedClaim | undefined {
  for (const [keyspace, location] of [holdPlaceOf(bridged), [KEY_HOLDS, bridged] as const]) {
    const lock = lockPlaceAt(reader, keyspace, location)?.lock.name;
    if (lock !== undefined) return { lock, place: placeName(keyspace), key, cause };
  }
  return undefined;
}

/** The locks that a semaphore's key claims. It holds `PREFIX/SESSION` and writes `PREFIX/.lock`. */
function claimedBySemaphore(
  key: ByteString,
  { flags, session }: Pick<Entry, 'flags' | 'session'>,
): ByteString[] {
  if (flags !== SEMAPHORE_FLAGS && (session === '' || !key.endsWith(`/${session}`))) return [];
  const prefix = key.slice(0, Math.max(0, key.lastIndexOf('/')));
  return [prefix + LOCK_SUFFIX, prefix, ...(flags === SEMAPHORE_FLAGS ? [key] : [])];
}

/** The first operation of a transaction that the bridge must refuse. */
export function unservedOperation(
  reader: StateReader,
  operations: readonly Operation[],
): UnservedClaim | undefined {
  const keysOf = (...verbs: string[]): ByteString[] =>
    operations.filter(({ verb }) => verbs.includes(verb)).map(({ key }) => key);
  for (const one of operations) {
    const { verb, key } = one;
    if (verb !== 'set' && verb !== 'cas' && verb !== 'lock') continue;
    for (const bridged of claimedBySemaphore(key, one)) {
      const claim = claimOn(reader, bridged, Unserved.Semaphore, key);
      if (claim !== undefined) return claim;
    }
    if (verb === 'lock' || lockPlaceAt(reader, ...holdPlaceOf(key)) === undefined) continue;
    const creates = verb === 'cas' ? one.index === 0 : keysOf('check-not-exists').includes(key);
    const compares = verb === 'cas' || keysOf('check-index').includes(key);
    const session = holdOf(reader, key)?.value.session;
    const isHeld = !!session && session !== MIRROR_SESSION;
    if ((creates || (compares && !isHeld)) && !keysOf('lock').includes(key)) {
      return claimOn(reader, key, Unserved.Cas);
    }
  }
  return undefined;
}

export function unservedIn(keyspace: KeyspaceDefinition<Hold>) {
  return (
    reader: StateReader,
    location: ByteString,
    isPattern: boolean,
    limit: number,
  ): UnservedClaim[] => {
    const claims: UnservedClaim[] = [];
    const isHere = (bridged: ByteString): boolean => {
      if (!isPattern) return bridged === heldKeyAt(keyspace, location);
      const [own, at] = keyspace === KEY_HOLDS ? [KEY_HOLDS, bridged] : holdPlaceOf(bridged);
      return own === keyspace && at.startsWith(location);
    };
    let read = 0;
    reader.range(ENTRIES, location, undefined, (key, { value }) => {
      if (!key.startsWith(location)) return false;
      const bridged = claimedBySemaphore(key, value).find(isHere);
      if (bridged !== undefined) {
        const unbound = {
          lock: location,
          place: placeName(keyspace),
          key,
          cause: Unserved.Semaphore,
        };
        claims.push(claimOn(reader, bridged, Unserved.Semaphore, key) ?? unbound);
      }
      return claims.length < limit && ++read < READ_KEYS_MAX;
    });
    return claims;
  };
}
