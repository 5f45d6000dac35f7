// Decides what a request for a joint hold gets, at either of the two places.
import { type ByteString, NO_LEASE } from '@lockstep/model';
import { lockPlaceAt } from '../bridge/queue.ts';
import type {
  JointClaim,
  KeyPlace,
  NamedRecords,
  PlaceKind,
  QueuePlace,
  StateReader,
  TenantRights,
  Transaction,
} from '../contract.ts';
import { type AcquireOutcome, acquireLock } from '../lock/lock-table.ts';

export type JointPlan =
  /**
   * `mustPoll`: a bridge may refuse the queue's record. That must undo the request itself, and not
   * the release that would serve it as a waiter.
   */
  | { readonly kind: 'joint'; readonly key: KeyPlace; readonly mustPoll: boolean }
  /** The lock at the place that was asked is all that the caller's name stands for. */
  | { readonly kind: 'alone' }
  | { readonly kind: 'refused'; readonly why: ByteString };

type Asked = PlaceKind['form'];

const ALONE: JointPlan = { kind: 'alone' };
const refused = (why: ByteString): JointPlan => ({ kind: 'refused', why });

export const queuePlaceOf = ({ placeKinds }: StateReader): QueuePlace | undefined =>
  placeKinds.find((kind): kind is QueuePlace => kind.form === 'queue' && !!kind.joint);

/** `asked` is the form of the place at which the request arrived. */
export function planJoint(
  reader: StateReader,
  name: ByteString,
  asked: Asked,
  tenant: TenantRights | undefined,
): JointPlan {
  const database = tenant?.database ?? 0;
  const queue = queuePlaceOf(reader);
  const key = reader.placeKinds.find(
    (kind): kind is KeyPlace => kind.form === 'key' && kind.joint?.database === database,
  );
  if (queue === undefined || key === undefined) return ALONE;
  // No client of the tenant can hold the name at a place where the tenant does not own it.
  const { keyspace } = asked === 'key' ? queue : key;
  const at = (keyspace.tenants as NamedRecords).nameAt?.(name) ?? name;
  if (tenant?.mayRecord('write', keyspace, at) === false) return ALONE;
  return planAt(reader, key, queue, name, asked);
}

export function planAt(
  reader: StateReader,
  key: KeyPlace,
  queue: QueuePlace,
  name: ByteString,
  asked: Asked,
): JointPlan {
  const closed = key.closedBecause?.(reader);
  if (closed !== undefined) return refused(closed);
  const atKey = lockPlaceAt(reader, key.keyspace, name)?.lock.name;
  const atQueue = lockPlaceAt(reader, queue.keyspace, name)?.lock.name;
  const bridged = (place: PlaceKind, lock: ByteString): JointPlan =>
    refused(`in ${place.name}, '${name}' belongs to the bridged lock '${lock}'`);
  if (atQueue !== undefined && atKey === atQueue) return ALONE;
  // Only a client of the bridged place has a record that the bridge queues, and learns its ticket.
  if (atQueue !== undefined && asked === 'key') return bridged(queue, atQueue);
  if (atKey !== undefined && asked === 'queue') return bridged(key, atKey);
  const above = atQueue === undefined ? queue.joint!.bridgedAbove(reader, name) : undefined;
  if (above !== undefined) return refused(`'${name}' lies below the bridged lock '${above}'`);
  const record = atKey === undefined ? reader.get(key.keyspace, name) : undefined;
  if (record !== undefined && key.joint!.isData(reader, name, record)) {
    return refused(`the ${key.name} key '${name}' has data, and the lock needs that key`);
  }
  return { kind: 'joint', key, mustPoll: atQueue !== undefined };
}

/** A client of the queue place repeats its request every second, and keeps its position so long. */
const WAIT_MS = 10_000;

/**
 * The TTL of a lock that ends with the queue's record, which has the lease: 100 years. A key
 * without a TTL would pass for a setting in a rollback. Some lock libraries also delete such a key.
 */
export const JOINT_TTL_MS: number = 100 * 365 * 86_400_000;

export function acquireAtQueue(
  tx: Transaction,
  { key: { keyspace, joint }, mustPoll }: Extract<JointPlan, { kind: 'joint' }>,
  name: ByteString,
  owner: ByteString,
  claim: JointClaim,
): AcquireOutcome {
  // The caller lacks its record in the queue, so this hold has the lease of an earlier attempt.
  const record = tx.get(keyspace, name);
  if (record && keyspace.lock!.ownerOf(record.value) === owner) return { kind: 'held', record };
  const waiters = tx.waiterCount(keyspace, name);
  const outcome = acquireLock(tx, keyspace, name, {
    owner,
    ttlMs: JOINT_TTL_MS,
    lease: NO_LEASE,
    meta: joint!.metaOf(claim.value),
    joint: claim,
    wait: mustPoll ? undefined : { deadline: tx.time + WAIT_MS, queueMax: joint!.queueMax(tx) },
  });
  if (tx.waiterCount(keyspace, name) > waiters) joint!.queued(tx, name, owner);
  return outcome;
}
