// What the keys of etcd's lock recipes look like, and which of them hold.
import { isOfferKey } from '@lockstep/controller';
import type { ByteString, Token } from '@lockstep/model';
import { rememberedTexts } from '@lockstep/replica';
import { type EtcdRecord, recordLeaseId, valueLength, valueStart } from '../../state/keyspace.ts';
import { leaseHex, sharedLeaseIn } from '../../state/locks/recognize.ts';

/**
 * `shared` is a reader of `@lockstep/client`, and a number is the permits of its semaphore. `read`
 * is a reader of clientv3's RWMutex. `single` is a lock that is one key and has no queue.
 */
export type Wants = 'alone' | 'shared' | 'read' | 'single' | number;

/** A key that a recipe sees when it reads its lock's prefix. */
export interface QueuedKey {
  readonly key: ByteString;
  readonly token: Token;
  readonly wants: Wants;
  /** Absent unless the key is a contender of this lock. */
  readonly owner?: ByteString;
  /** A contender of a lock further down, which a numbered contender does not wait for. */
  readonly isNested?: boolean;
  /** It contends for no lock at all. */
  readonly isData?: boolean;
  readonly isNumbered?: boolean;
}

export interface Intent {
  readonly name: ByteString;
  readonly owner: ByteString;
  readonly wants: Wants;
  readonly isNumbered?: boolean;
}

/** How `@lockstep/client` begins the value of a reader or a permit. */
const ROLE = /^(?:lockstep\/shared|semaphore\/(\d+)) /;
const ROLE_BYTES_MAX = 32;
const IDENTIFIER_BYTES_MAX = 256;
/** clientv3's RWMutex ends its keys with the time in nanoseconds. */
const RW_MUTEX = /\/(read|write)\/\d{19}$/;
/** python-etcd3, etcd3gw and tooz put a UUID here, as bytes or as text. */
const SINGLE_KEY = /^\/(locks\/|tooz\/locks)/;
const UUID_LENGTHS = [16, 36];

const ownerOf = rememberedTexts(leaseHex);

export function wantsOf(record: EtcdRecord): Wants {
  const role = valueLength(record) === 0 ? null : ROLE.exec(valueStart(record, ROLE_BYTES_MAX));
  if (role === null) return 'alone';
  return role[1] === undefined ? 'shared' : Number(role[1]);
}

/** An election's value names its candidate, and our client's value its owner. */
export const identifierIn = (record: EtcdRecord): ByteString | undefined =>
  valueLength(record) === 0
    ? undefined
    : valueStart(record, IDENTIFIER_BYTES_MAX).replace(ROLE, '') || undefined;

/** The `NAME` of the key `NAME/last`. */
function nameBefore(key: ByteString, last: ByteString): ByteString | undefined {
  const slash = key.length - last.length - 1;
  return slash >= 0 && key[slash] === '/' && key.endsWith(last) ? key.slice(0, slash) : undefined;
}

export function claimOf(key: ByteString, record: EtcdRecord): Intent | undefined {
  // An instance of a job or group offers itself by a key that nobody contends for.
  if (record.lease === 0 || isOfferKey(key)) return undefined;
  const lease = recordLeaseId(record);
  const owner = ownerOf(record.lease, lease);
  // The election of npm's etcd3 writes its lease in decimal.
  const name =
    nameBefore(key, owner) ?? (/\d$/.test(key) ? nameBefore(key, String(lease)) : undefined);
  if (name !== undefined) return { name, owner, wants: wantsOf(record) };
  if (sharedLeaseIn(key) === owner) {
    const parent = key.slice(0, key.lastIndexOf('/'));
    return { name: parent, owner, wants: wantsOf(record), isNumbered: true };
  }
  const length = valueLength(record);
  const side = length === 0 ? RW_MUTEX.exec(key) : null;
  if (side !== null) {
    return { name: key.slice(0, side.index), owner, wants: side[1] === 'read' ? 'read' : 'alone' };
  }
  const isSingle = UUID_LENGTHS.includes(length) && SINGLE_KEY.test(key);
  return isSingle ? { name: key, owner, wants: 'single' } : undefined;
}

/** Whether a contender waits for this older key, however few other keys there are. */
export function waitsFor(
  name: ByteString,
  { wants, isNumbered }: QueuedKey,
  older: QueuedKey,
): boolean {
  if (isNumbered && older.isNested) return false;
  if (wants === 'read') return older.key.startsWith('write', name.length + 1);
  return wants === 'alone' || older.wants !== wants;
}

/** The keys before the first waiter, given all keys under the lock's prefix, oldest first. */
export function beforeWaiters<K extends QueuedKey>(name: ByteString, line: readonly K[]): K[] {
  /** The keys before this index do not block what the last holder wants. */
  let checked = 0;
  let last: K | undefined;
  let nested = 0;
  let end = 0;
  for (; end < line.length; end++) {
    const one = line[end]!;
    const { owner, wants, isNumbered } = one;
    if (one.isNested) nested++;
    if (owner === undefined) continue;
    if (typeof wants === 'number' && end - (isNumbered ? nested : 0) >= wants) break;
    if (wants !== last?.wants || (last.isNumbered && !isNumbered && nested > 0)) checked = 0;
    while (checked < end && !waitsFor(name, one, line[checked]!)) checked++;
    if (checked < end) break;
    last = one;
  }
  return line.slice(0, end);
}
