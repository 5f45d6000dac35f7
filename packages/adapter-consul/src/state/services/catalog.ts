// Reads and changes of services and checks. All of it is part of what the log means.
import { type ByteString, fromByteString, type LeaseHandle, NO_LEASE } from '@lockstep/model';
import type {
  KeyspaceDefinition,
  Lease,
  LiveRecord,
  StateReader,
  Transaction,
} from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { leaseOfSession } from '../keyspaces.ts';
import { plainId } from '../machines.ts';
import {
  CATALOG_REVISIONS,
  CATALOG_TABLE,
  type CatalogIndex,
  CHECK_LEASE,
  type Check,
  type Item,
  LAST_REMOVAL,
  LAST_SERVICE_CHANGE,
  SESSION_CHECKS,
  type Service,
  serviceKey,
} from './records.ts';

export type Found<I extends Item> = readonly [key: ByteString, record: LiveRecord<I>];

/** Only a critical check has a deadline: its `DeregisterCriticalServiceAfter`. */
export const CATALOG: KeyspaceDefinition<Item> = {
  ...CATALOG_TABLE,
  expired: (tx, _, { value }) => remove(tx, find(tx, 'service', (value as Check).serviceId)!),
};

/** More than the leases that one transaction grants. */
const LEASE_IDS_PER_REVISION = 64n;
const LAPSED = 'TTL expired';

export function find<K extends Item['kind']>(
  reader: StateReader,
  kind: K,
  id: ByteString,
): Found<Item & { kind: K }> | undefined {
  const key = reader.index<CatalogIndex>(CATALOG)[kind].get(id);
  return key === undefined ? key : [key, reader.get(CATALOG, key) as LiveRecord<never>];
}

export function checksOf(reader: StateReader, service: ByteString): Found<Check>[] {
  const checks: Found<Check>[] = [];
  reader.range(CATALOG, `${service} `, `${service}!`, (key, record) => {
    return checks.push([key, record as LiveRecord<Check>]) > 0;
  });
  return checks;
}

/** A service is live until all of its TTLs have lapsed. Without a TTL it is always live. */
export function isLive(reader: StateReader, service: ByteString): boolean {
  const timed = checksOf(reader, service).filter(([, { value }]) => value.ttlMs > 0);
  return timed.length === 0 || timed.some(([, { lease }]) => lease !== NO_LEASE);
}

const isSame = (a: Item, b: Item): boolean =>
  (Object.keys(a) as (keyof Item)[]).every((field) => a[field] === b[field]);

const note = (tx: Transaction, what: ByteString): void =>
  void tx.put(CATALOG_REVISIONS, what, tx.takeRevision());

/** A service that has a new name takes its checks along. */
export function putService(tx: Transaction, service: Service, former?: Found<Service>): void {
  if (former !== undefined && isSame(service, former[1].value)) return;
  const key = serviceKey(service);
  const [formerKey = key, record] = former ?? [];
  if (formerKey !== key) {
    tx.delete(CATALOG, formerKey);
    note(tx, LAST_REMOVAL);
  }
  tx.put(CATALOG, key, service);
  note(tx, LAST_SERVICE_CHANGE);
  // A check shows its service's name and tags.
  if (record?.value.name === service.name && record.value.tags === service.tags) return;
  for (const [place, { value, lease, deadline }] of checksOf(tx, formerKey)) {
    if (formerKey !== key) tx.delete(CATALOG, place);
    tx.put(CATALOG, key + place.slice(formerKey.length), value, { lease, deadline });
  }
}

/** A tenant may not touch another's lease. It leaves that lease to lapse, with its sessions. */
function usableLease(tx: Transaction, record: LiveRecord | undefined): Lease | undefined {
  const lease = record && tx.lease(record.lease);
  return tenantOf(tx, tx.principal)?.owns(lease) === false ? undefined : lease;
}

function restartTtl(tx: Transaction, { id, ttlMs }: Check, lease: Lease | undefined): LeaseHandle {
  if (ttlMs === 0) return NO_LEASE;
  if (lease === undefined) {
    let leaseId = BigInt(tx.nextRevision) * LEASE_IDS_PER_REVISION;
    while (tx.leaseById(CHECK_LEASE, leaseId) !== undefined) leaseId++;
    return tx.grantLease(CHECK_LEASE, leaseId, ttlMs, fromByteString(plainId(id))).handle;
  }
  if (lease.ttlMs === ttlMs) tx.renewLease(lease.handle);
  else tx.attachLease(lease.handle, ttlMs);
  return lease.handle;
}

/** Restarts the check's TTL. If nothing else changes, no revision is taken. */
export function putCheck(tx: Transaction, key: ByteString, check: Check): void {
  const former = tx.get(CATALOG, key) as LiveRecord<Check> | undefined;
  const lease = restartTtl(tx, check, usableLease(tx, former));
  if (former?.lease === lease && isSame(check, former.value)) return;
  const goesOn = former?.lease === lease && former.value.deregisterMs === check.deregisterMs;
  tx.put(CATALOG, key, check, {
    lease,
    deadline: deadlineOf(tx, check, goesOn ? former.deadline : 0),
  });
  if (check.status === 'critical' && lease !== NO_LEASE) endSessions(tx, lease);
}

function deadlineOf(tx: Transaction, { status, deregisterMs }: Check, running: number): number {
  return status === 'critical' && deregisterMs > 0 ? running || tx.time + deregisterMs : 0;
}

export function remove(tx: Transaction, [key, record]: Found<Item>): void {
  if (record.value.kind === 'service') {
    for (const check of checksOf(tx, key)) remove(tx, check);
    note(tx, LAST_SERVICE_CHANGE);
  }
  tx.delete(CATALOG, key);
  note(tx, LAST_REMOVAL);
  const lease = usableLease(tx, record);
  if (lease !== undefined) tx.revokeLease(lease.handle);
}

/** The end of a session deletes its records in SESSION_CHECKS. */
function endSessions(tx: Transaction, lease: LeaseHandle): void {
  for (const { keyspace, key } of tx.leaseKeys(lease)) {
    if (keyspace === SESSION_CHECKS) tx.revokeLease(leaseOfSession(tx, key.split(' ', 1)[0]!)!);
  }
}

/** A check that is still attached to the lease has lapsed. */
export function checkLeaseEnded(tx: Transaction, { handle }: Lease): void {
  endSessions(tx, handle);
  for (const { key } of tx.leaseKeys(handle)) {
    const { value, deadline } = tx.get(CATALOG, key) as LiveRecord<Check>;
    const last = value.output.startsWith(LAPSED) ? '' : value.output;
    const output = last === '' ? LAPSED : `${LAPSED} (last output before timeout follows): ${last}`;
    const check: Check = { ...value, status: 'critical', output };
    tx.put(CATALOG, key, check, { lease: NO_LEASE, deadline: deadlineOf(tx, check, deadline) });
  }
}
