import {
  BinaryWriter,
  type ByteString,
  fromByteString,
  type LeaseHandle,
  millisecondsOf,
  NO_LEASE,
  type Principal,
  SINCE,
  toByteString,
  writeCommandHead,
} from '@lockstep/model';
import type { Lease, Procedure, Transaction } from '@lockstep/state-machine';
import { chargeToLease } from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { leaseOfSession, SESSION_LEASE, SESSIONS, type Session } from '../state/keyspaces.ts';
import { vacate } from '../state/locks/end-hold.ts';
import { heldKeyAt, holdOf, holdPlaceOf } from '../state/locks/recognize.ts';
import { CATALOG } from '../state/services/catalog.ts';
import { findOwn } from '../state/services/pinning.ts';
import { SESSION_CHECKS } from '../state/services/records.ts';
import { visibleSession } from '../state/tenant-view.ts';
import { ProcedureId } from './ids.ts';

const LOCK_DELAY_MS_MAX = 60_000;
/** Consul ends a session after twice its TTL, and Patroni asks for half of what it needs. */
const TTL_FACTOR = 2;

export interface NewSession {
  readonly id: ByteString;
  /** 0: it ends only when it is destroyed. */
  readonly ttlMs: number;
  readonly session: Session;
  /** The ids of the checks with which it ends. Only with `session.checkLists`. */
  readonly checks?: readonly ByteString[];
}

export type CreateResult = 'created' | 'id-taken' | 'no-space' | UnfitCheck;

export interface UnfitCheck {
  readonly check: ByteString;
  readonly fault: 'missing' | 'critical';
}

export function encodeCreateSession(
  { id, ttlMs, session, checks = [] }: NewSession,
  principal?: Principal,
): Uint8Array {
  const version = session.checkLists === undefined ? 1 : 2;
  const writer = writeCommandHead(
    new BinaryWriter(128),
    ProcedureId.CreateSession,
    version,
    principal,
  );
  SESSIONS.codec.encode(writer.byteString(id).varint(ttlMs), session);
  for (const check of checks) writer.byteString(check);
  return writer.take();
}

export const createSession: Procedure<NewSession, CreateResult> = {
  id: ProcedureId.CreateSession,
  version: 1,
  name: 'consul.create-session',
  since: SINCE.consul,
  readOnly: false,
  decode: (reader) => ({
    id: reader.byteString(),
    ttlMs: reader.varint(),
    session: SESSIONS.codec.decode(reader),
  }),
  run(tx, { id, ttlMs, session }) {
    if (tx.get(SESSIONS, id) !== undefined) return 'id-taken';
    if (tx.outOfSpace) return 'no-space';
    const { createRevision } = tx.put(SESSIONS, id, session);
    const leaseId = BigInt(createRevision);
    const lease = tx.grantLease(SESSION_LEASE, leaseId, TTL_FACTOR * ttlMs, fromByteString(id));
    chargeToLease(tx, lease.handle);
    return 'created';
  },
};

export const createSessionWithChecks: Procedure<Required<NewSession>, CreateResult> = {
  ...createSession,
  version: 2,
  since: SINCE.consulServices,
  decode(reader) {
    const asked = { ...createSession.decode(reader), checks: [] as ByteString[] };
    while (reader.remaining > 0) asked.checks.push(reader.byteString());
    return asked;
  },
  run(tx, asked) {
    const tenant = tenantOf(tx, tx.principal);
    const owner = tenant?.id ?? 0;
    const leases: LeaseHandle[] = [];
    for (const check of new Set(asked.checks)) {
      const [key = '', record] = findOwn(tx, 'check', check) ?? [];
      const lease = record && tx.lease(record.lease);
      // A tenant's report must be able to end the session, so both leases have one owner.
      const isOwn = lease
        ? lease.tenant === owner
        : tenant?.mayRecord('write', CATALOG, key) !== false;
      if (record === undefined || !isOwn) return { check, fault: 'missing' };
      if (record.value.status === 'critical') return { check, fault: 'critical' };
      leases.push(record.lease);
    }
    const result = createSession.run(tx, asked);
    if (result !== 'created') return result;
    for (const [at, lease] of leases.entries()) {
      tx.put(SESSION_CHECKS, `${asked.id} ${at}`, undefined, { lease });
    }
    chargeToLease(tx, leaseOfSession(tx, asked.id)!);
    return result;
  },
};

export function encodeDestroySession(id: ByteString, principal?: Principal): Uint8Array {
  return writeCommandHead(new BinaryWriter(64), ProcedureId.DestroySession, 1, principal)
    .byteString(id)
    .take();
}

export const destroySession: Procedure<ByteString, void> = {
  id: ProcedureId.DestroySession,
  version: 1,
  name: 'consul.destroy-session',
  since: SINCE.consul,
  readOnly: false,
  decode: (reader) => reader.byteString(),
  run(tx, id) {
    if (visibleSession(tx, tenantOf(tx, tx.principal), id)) tx.revokeLease(leaseOfSession(tx, id)!);
  },
};

const sessionIdOf = (lease: Lease): ByteString => toByteString(lease.payload);

/** Each hold of the session stays as the lock-delay, and so keeps its place in a bridge's queue. */
export function sessionEnded(tx: Transaction, lease: Lease): void {
  const id = sessionIdOf(lease);
  const { lockDelayNs, deletesKeys, checkLists } = tx.delete(SESSIONS, id)!.value;
  if (checkLists !== undefined) tx.deleteRange(SESSION_CHECKS, `${id} `, `${id}!`);
  const delayMs = Math.min(millisecondsOf(lockDelayNs), LOCK_DELAY_MS_MAX);
  const keys = tx.leaseKeys(lease.handle).map(({ keyspace, key }) => heldKeyAt(keyspace, key));
  vacate(tx, keys, deletesKeys);
  for (const key of keys) {
    if (delayMs <= 0) tx.delete(...holdPlaceOf(key));
    else {
      const delay = { ...holdOf(tx, key)!.value, session: '' };
      tx.put(...holdPlaceOf(key), delay, { lease: NO_LEASE, deadline: tx.time + delayMs });
    }
  }
}
