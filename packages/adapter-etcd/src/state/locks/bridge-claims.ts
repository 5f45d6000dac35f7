// A key at or below a bridged name is queued if etcd's recipe named it, and is otherwise refused.
import { type ByteString, NO_LEASE, SINCE } from '@lockstep/model';
import {
  bindingIndex,
  hasBindings,
  type StateReader,
  type Transaction,
  UNSERVED_VISITS_MAX,
  type UnservedClaim,
} from '@lockstep/state-machine';
import { keyRange, prefixEnd } from '../../wire/key-range.ts';
import { ETCD, valueLeaseId } from '../keyspace.ts';
import { leaseHex, sharedLeaseIn } from './recognize.ts';

/** The last segment of a mirror's key starts with this. */
export const MIRROR = 'bridge-';

const CAUSE = {
  atName:
    'A client wrote the bridged name itself as a key, as the locks of python-etcd3, npm etcd3' +
    ' and tooz do. They do not look at the queue.',
  child:
    'A client wrote a key under the bridged prefix that is not named after its lease, as ' +
    "Patroni's leader key is not. Only etcd's Mutex and Election recipes are queued.",
  deeper:
    "A client wrote a key more than one level below the bridged prefix, as clientv3's RWMutex" +
    ' and a lock name with a final slash do.',
  nested:
    'A contender would wait for keys further below the bridged prefix. Do not name one lock ' +
    'below another.',
} as const;

/** Finds the name of the lock that is bridged at a location, or above a key. */
interface Bridged {
  readonly queuesNumbered: boolean;
  at(location: ByteString): ByteString | undefined;
  above(key: ByteString): ByteString | undefined;
}

function bridgedKeys(reader: StateReader): Bridged {
  const index = bindingIndex(reader);
  return {
    queuesNumbered: reader.featureLevel >= SINCE.numberedContenders,
    at: (location) => index.placeAt(ETCD.id, location)?.lock.name,
    above: (key) => index.placeAbove(ETCD.id, key)?.lock.name,
  };
}

const claimOf = (lock: ByteString, key: ByteString, cause: string): UnservedClaim => ({
  lock,
  place: 'etcd',
  key,
  cause,
});

/** No location is empty, so a key without a slash is under none. */
const prefixOf = (key: ByteString): ByteString => key.slice(0, Math.max(0, key.lastIndexOf('/')));

/** clientv3 and the Lock service write the lease in hex, and npm etcd3's election in decimal. */
const isNamedAfter = (key: ByteString, leaseId: bigint): boolean =>
  leaseId !== 0n && (key.endsWith(`/${leaseHex(leaseId)}`) || key.endsWith(`/${leaseId}`));

/** Why a key is refused, judged by its name and lease alone. */
function unservedKey(
  bridged: Bridged,
  key: ByteString,
  leaseId: bigint,
): UnservedClaim | undefined {
  const [own, prefixed] = [bridged.at(key), bridged.at(prefixOf(key))];
  const isContender =
    isNamedAfter(key, leaseId) ||
    (bridged.queuesNumbered && leaseId !== 0n && sharedLeaseIn(key) === leaseHex(leaseId));
  if (prefixed !== undefined) return isContender ? undefined : claimOf(prefixed, key, CAUSE.child);
  if (own !== undefined) return isContender ? undefined : claimOf(own, key, CAUSE.atName);
  const above = bridged.above(key);
  return above === undefined ? undefined : claimOf(above, key, CAUSE.deeper);
}

/**
 * True if a single-key lock, taken before the strict level, still holds the name. It is not in the
 * queue, so no client may join until it is released.
 */
export function isOccupied(reader: StateReader, location: ByteString): boolean {
  if (reader.featureLevel < SINCE.strictBridges) return false;
  return (reader.get(ETCD, location)?.lease ?? NO_LEASE) !== NO_LEASE;
}

/** The recipe waits for every older key under its prefix, at any depth. */
function hasDeeperKeys(tx: Transaction, location: ByteString): boolean {
  let found = false;
  tx.range(ETCD, `${location}/`, prefixEnd(`${location}/`), (key) => {
    tx.spend(1);
    found = key.includes('/', location.length + 1);
    return !found;
  });
  return found;
}

/** Call before a put. Undoes the transaction if the key is a claim that cannot be queued. */
export function admitPut(tx: Transaction, key: ByteString, leaseId: bigint): void {
  if (!hasBindings(tx) || tx.featureLevel < SINCE.strictBridges) return;
  const bridged = bridgedKeys(tx);
  const lock = bridged.at(prefixOf(key));
  const queued = lock === undefined ? undefined : tx.get(ETCD, key);
  // An existing contender may always change its value.
  if (queued !== undefined && valueLeaseId(queued.value) === leaseId) return;
  const unserved = unservedKey(bridged, key, leaseId);
  if (unserved !== undefined) tx.bridge.reject(unserved);
  if (lock !== undefined && hasDeeperKeys(tx, prefixOf(key))) {
    tx.bridge.reject(claimOf(lock, key, CAUSE.nested));
  }
}

/** See `Place.unserved`. The place need not be bridged yet. */
export function unservedKeys(
  reader: StateReader,
  location: ByteString,
  isPattern: boolean,
  limit: number,
): UnservedClaim[] {
  const others = bridgedKeys(reader);
  const isPlace = (key: ByteString): boolean =>
    isPattern ? key.startsWith(location) : key === location;
  const bridged: Bridged = {
    ...others,
    at: (key) => others.at(key) ?? (isPlace(key) ? key : undefined),
    above: () => others.at(location) ?? location,
  };
  const claims: UnservedClaim[] = [];
  let left = UNSERVED_VISITS_MAX;
  const look = (from: ByteString, to: ByteString | undefined): void =>
    reader.range(ETCD, from, to, (key, { value }) => {
      if (claims.length >= limit || left-- <= 0) return false;
      const isMirror = key.startsWith(MIRROR, key.lastIndexOf('/') + 1);
      const claim = isMirror ? undefined : unservedKey(bridged, key, valueLeaseId(value));
      if (claim !== undefined) claims.push(claim);
      return true;
    });
  if (!isPattern) look(location, `${location}\0`);
  const prefix = isPattern ? location : `${location}/`;
  look(prefix, keyRange(prefix, prefixEnd(prefix)).to);
  return claims;
}
