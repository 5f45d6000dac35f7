// The role that INFO, ROLE and HELLO report. A port that reports as a replica still accepts writes.
import type { PortMode } from '../wire/wire.ts';
import type { ServerContext } from './client-session.ts';
import { isCutOff, type PublishedMember, publishedMembers } from './modes.ts';
import { masterOf } from './sentinel-master.ts';
import { replicasOf } from './sentinel-replicas.ts';

/**
 * A member that is cut off reports as a replica whose link is down. Otherwise a port is a replica
 * if Cluster or Sentinel clients are given it as one.
 */
export function isReplica(server: ServerContext, mode: PortMode): boolean {
  const { leader, member } = server.replica.status();
  if (mode !== 'sentinel')
    return isCutOff(server, mode) || (mode === 'cluster' && leader !== member);
  const master = masterOf(server);
  return master !== undefined && replicasOf(server, master).some((one) => one.member === member);
}

/** The master that a replica names. Undefined if it knows none. */
export function masterOfReplica(
  server: ServerContext,
  mode: PortMode,
): PublishedMember | undefined {
  if (mode === 'sentinel') return masterOf(server);
  if (isCutOff(server, mode)) return undefined;
  const { leader } = server.replica.status();
  return publishedMembers(server, 'redis-cluster').find(({ member }) => member === leader);
}
