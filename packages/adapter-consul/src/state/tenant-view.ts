// The part of the keys and sessions that a client sees. Without a tenant, that is everything.
import type { ByteString } from '@lockstep/model';
import type { LiveRecord, StateReader } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import { leaseOfSession, SESSIONS, type Session } from './keyspaces.ts';
import { CONSUL_NAMES } from './tenant-names.ts';

/** The parts of a prefix that the client may read, in key order. */
export function readablePrefixes(tenant: Tenant | undefined, prefix: ByteString): ByteString[] {
  if (tenant === undefined || tenant.mayUnder('read', CONSUL_NAMES, prefix)) return [prefix];
  return tenant.prefixes('read', CONSUL_NAMES).filter((own) => own.startsWith(prefix));
}

export function visibleSession(
  reader: StateReader,
  tenant: Tenant | undefined,
  id: ByteString,
): LiveRecord<Session> | undefined {
  const record = reader.get(SESSIONS, id);
  if (record === undefined || tenant === undefined) return record;
  return tenant.owns(reader.lease(leaseOfSession(reader, id)!)) ? record : undefined;
}
