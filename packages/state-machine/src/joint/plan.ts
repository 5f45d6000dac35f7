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
  | { readonly kind: 'joint'; readonly key: KeyPlace }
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
  if (atQueue !== undefined) {
    if (atKey === atQueue || (asked === 'queue' && atKey === undefined)) return ALONE;
    return asked === 'key' ? bridged(queue, atQueue) : bridged(key, atKey!);
  }
  // The token is then the bridge's ticket, which only a client of the key place learns.
  if (atKey !== undefined && asked === 'queue') return bridged(key, atKey);
  const above = queue.joint!.bridgedAbove(reader, name);
  if (above !== undefined) return bridged(queue, above);
  const record = atKey === undefined ? reader.get(key.keyspace, name) : undefined;
  if (record !== undefined && key.joint!.isData(reader, name, record)) {
    return refused(`the ${key.name} key '${name}' has data, and the lock needs that key`);
  }
  return { kind: 'joint', key };
}

/** A client of the queue place repeats its request every second, and keeps its position so long. */
const WAIT_MS = 10_000;

/** The lock has no lifetime of its own: it ends with the queue's record, which has the lease. */
export function acquireAtQueue(
  tx: Transaction,
  { keyspace, joint }: KeyPlace,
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
    ttlMs: 0,
    lease: NO_LEASE,
    meta: joint!.metaOf(claim.value),
    joint: claim,
    wait: { deadline: tx.time + WAIT_MS, queueMax: joint!.queueMax(tx) },
  });
  if (tx.waiterCount(keyspace, name) > waiters) joint!.queued(tx, name, owner);
  return outcome;
}
