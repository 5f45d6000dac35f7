import type { ByteString } from '@lockstep/model';
import type { Tenant, Use } from '@lockstep/tenants';
import type { EtcdErrorName } from '../../wire/errors.ts';
import type { KeyRange } from '../../wire/key-range.ts';
import { ETCD_NAMES } from '../tenant-names.ts';
import type { Grants } from './grants.ts';

/** A caller's permissions. Each method returns undefined if allowed, and otherwise the error. */
export interface Access {
  /** Nothing is refused, so the keys of a request need no check. */
  readonly unlimited: boolean;
  /** A tenant sees only its own leases. */
  readonly tenant?: Tenant;
  /** What any user may do. */
  any(): EtcdErrorName | undefined;
  /** What only root may do. */
  root(): EtcdErrorName | undefined;
  read(range: KeyRange): EtcdErrorName | undefined;
  write(range: KeyRange): EtcdErrorName | undefined;
}

const yes = (): undefined => undefined;

/** The access of root, and of any client while authentication is off. */
export const UNLIMITED: Access = { unlimited: true, any: yes, root: yes, read: yes, write: yes };

/** The access of a client with a missing or invalid token. */
export function refused(error: EtcdErrorName): Access {
  const no = (): EtcdErrorName => error;
  return { unlimited: false, any: no, root: no, read: no, write: no };
}

export function limited(readable: Grants, writable: Grants): Access {
  return {
    unlimited: false,
    any: yes,
    root: () => 'PERMISSION_DENIED',
    read: (range) => (readable.covers(range) ? undefined : 'PERMISSION_DENIED'),
    write: (range) => (writable.covers(range) ? undefined : 'PERMISSION_DENIED'),
  };
}

/** On this error, clients authenticate again. */
const REVOKED = refused('INVALID_AUTH_TOKEN');

/** A tenant's access is the same with etcd's own authentication on or off. */
export function tenantAccess(tenant: Tenant, onRefused?: (key: ByteString) => void): Access {
  if (tenant.id === 0) return REVOKED;
  const check = (use: Use, { from, to }: KeyRange): EtcdErrorName | undefined => {
    if (tenant.mayRange(use, ETCD_NAMES, from, to)) return undefined;
    // `etcdctl endpoint health` reads this key, and takes a refusal for success.
    const isProbe = use === 'read' && from === 'health' && to === 'health\0';
    // No prefix allows a range without an end.
    if (!isProbe) onRefused?.(to === undefined ? '' : from);
    return 'PERMISSION_DENIED';
  };
  return {
    unlimited: false,
    tenant,
    any: yes,
    root: () => 'PERMISSION_DENIED',
    read: (range) => check('read', range),
    write: (range) => check('write', range),
  };
}
