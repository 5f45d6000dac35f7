import type { Socket } from 'node:net';
import { isAdministrator } from './access-rules.ts';
import { clusterAccess } from './admission.ts';
import { callerOn } from './trust.ts';

/**
 * Whether a client of one protocol's port may take a lock in another protocol too. It may unless
 * that protocol asks for a login or a certificate that the client has not given.
 */
export function mayLockIn(socket: Socket, protocol: string): boolean {
  const [cluster, caller] = [clusterAccess(), callerOn(socket)];
  if (isAdministrator(cluster, caller)) return true;
  if (cluster.requiresCertificates && !caller.hasCertificate) return false;
  return !cluster.logins.includes(protocol);
}
