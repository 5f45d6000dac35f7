// The rules of docs/operations/security.md, written from that page. It imports none of the server.
import type { Action } from './clients.ts';

export interface Protection {
  /** The protocols whose clients need a password. */
  readonly logins?: readonly string[];
  /** `KEY` has a znode ACL. */
  readonly hasAcl?: boolean;
  readonly certificates?: boolean;
  readonly adminToken?: boolean;
}

export interface Layout {
  /** Whether the operator gave the addresses of the ports that have a default. */
  readonly namesPorts: boolean;
  readonly protectedMode: boolean;
  readonly openAdmin: boolean;
}

export interface Caller {
  /** `root` is also a proxy that runs as root. No caller here has the local secret. */
  readonly where: 'root' | 'local' | 'remote';
  /** It presents a certificate where it is asked for one. */
  readonly hasCertificate?: boolean;
  /** It knows the password of this protocol. */
  readonly knows?: string | undefined;
}

export interface Port {
  readonly protocol: string;
  readonly isTls: boolean;
  readonly hasDefault: boolean;
}

const hasLogin = ({ logins, certificates }: Protection) => Boolean(logins || certificates);
const isProtected = (protection: Protection) => hasLogin(protection) || Boolean(protection.hasAcl);
const needsCertificate = ({ certificates }: Protection, port: Port) => certificates && port.isTls;

function administers(protection: Protection, port: Port, { where }: Caller): boolean {
  if (protection.adminToken) return false;
  if (needsCertificate(protection, port)) return !protection.logins && !protection.hasAcl;
  return where !== 'remote' && !isProtected(protection);
}

export function isServed(
  protection: Protection,
  layout: Layout,
  port: Port,
  caller: Caller,
  action: Action,
): boolean {
  const isCertified = needsCertificate(protection, port);
  if (isCertified && !caller.hasCertificate) return false;
  // Rule 1
  const hasSecret = caller.knows === port.protocol;
  if (protection.logins?.includes(port.protocol)) return hasSecret;
  if (protection.hasAcl && port.protocol === 'zookeeper' && action !== 'fill' && !hasSecret)
    return false;
  // Rule 2
  if (!isCertified) {
    const isForOthers = port.protocol === 'peer' ? isProtected(protection) : hasLogin(protection);
    if (isForOthers && port.hasDefault && !layout.namesPorts) return false;
    if (port.protocol === 'redis' && layout.protectedMode && caller.where === 'remote')
      return false;
  }
  if (port.protocol === 'peer') return layout.namesPorts || caller.where !== 'remote';
  // Rule 1 again: a snapshot has every protocol's data.
  if (action !== 'save' || administers(protection, port, caller)) return true;
  return !isProtected(protection) && !protection.adminToken;
}

const PROBES = /^GET \/(health|livez|readyz|metrics)$/;
const STATUS = /^GET \/(status|members|options)$/;

export function isRouteServed(
  protection: Protection,
  layout: Layout,
  port: Port,
  caller: Caller,
  route: string,
): boolean {
  const isCertified = needsCertificate(protection, port);
  if (isCertified && !caller.hasCertificate) return false;
  if (PROBES.test(route) || administers(protection, port, caller)) return true;
  if (route.startsWith('GET') && layout.openAdmin && !isProtected(protection)) return true;
  const isForTenantsOnly = protection.logins?.includes('admin');
  return (
    STATUS.test(route) && !isForTenantsOnly && Boolean(isCertified || caller.where !== 'remote')
  );
}
