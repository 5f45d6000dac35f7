// Who is served, and who administers, on every port of a member. This file only decides.
// `trust.ts` and `enforcement.ts` find the facts and apply the decisions.
//
// Example: a member runs with the image's settings and a Redis password. The etcd port has no login
// and no setting names it, so it serves nobody. With `--listen-etcd` it serves everyone, but its
// clients still cannot add a member, which would receive Redis's keys.

/** What protects the cluster's data at present. */
export interface ClusterAccess {
  /** There is an admin token, an admin CA or a list of admin names. */
  readonly namesAdministrators: boolean;
  /** Clients of the TLS ports need a certificate. */
  readonly requiresCertificates: boolean;
  /** The protocols whose clients must log in. */
  readonly logins: readonly string[];
  /** Those among `logins` that also admit clients without a password, with fewer rights. */
  readonly guests?: readonly string[];
  /** The protocols that admit any client, but keep some keys from it. */
  readonly acls: readonly string[];
}

export interface PortAccess {
  /** As in `--listen-NAME`. */
  readonly name: string;
  readonly protocol: string;
  /** The operator gave its address. False if only a default or the image opened it. */
  readonly isNamed: boolean;
  /** The setting without which it serves no other machine while it has no login. */
  readonly remoteNeeds?: string | undefined;
  /** The addresses at which it serves its protocol's keys. `*` is all of the machine's. */
  readonly hosts?: readonly string[];
}

export interface Caller {
  /** It has an admin certificate, or may open the member's Unix socket. */
  readonly isNamedAdministrator: boolean;
  /** It is connected over loopback. It may be any user, or a proxy for other machines. */
  readonly isLocal: boolean;
  /** It has proved that it can read the member's files; see `local-secret.ts`. */
  readonly hasLocalSecret?: boolean;
  readonly hasCertificate: boolean;
}

const hasLogin = (cluster: ClusterAccess): boolean =>
  cluster.requiresCertificates || cluster.logins.length > 0;

/** Whether any data is closed to some client. */
export const isProtected = (cluster: ClusterAccess): boolean =>
  hasLogin(cluster) || cluster.acls.length > 0;

/**
 * An administrator can read and change everything. So unless administrators are named, it is a
 * caller from which nothing is kept anyway.
 */
export function isAdministrator(cluster: ClusterAccess, caller: Caller): boolean {
  if (caller.isNamedAdministrator) return true;
  if (cluster.namesAdministrators) return false;
  if (caller.hasLocalSecret) return true;
  if (caller.hasCertificate) return cluster.logins.length === 0 && cluster.acls.length === 0;
  return caller.isLocal && !isProtected(cluster);
}

/** As on the original servers, any client of a protocol's port may administer until this holds. */
export const restrictsAdministration = (cluster: ClusterAccess): boolean =>
  cluster.namesAdministrators || isProtected(cluster);

/** Whether `restrictsAdministration` holds at present, or the member cannot know yet. */
export type IsProtected = () => boolean;

export interface ClientTrust {
  /** See `isTrustedSocket`. Left out: not trusted. */
  readonly trusted?: boolean | undefined;
  /** The client proved a secret by its protocol's own means, which also decide what it may do. */
  readonly authenticated?: boolean;
}

/**
 * Whether a client of a protocol's port may change the cluster as a whole: its members, leader,
 * alarms, options and users, or download a snapshot of it.
 */
export const mayAdminister = (client: ClientTrust, isRestricted?: IsProtected): boolean =>
  client.trusted === true || client.authenticated === true || isRestricted?.() !== true;

export const ADMINISTRATION_REFUSED: string =
  'this cluster requires authentication, and this request affects the whole cluster; ' +
  'log in with a password, present a certificate that is in --admin-names, or use the ' +
  '`lockstep` command; see docs/reference/access.md';

/**
 * For a caller that gets a protocol's data through another protocol's port, as in a snapshot. It
 * has connected to `host`. A port that only the image opened does not count: it may be unpublished.
 */
export function mayReadAllOf(
  cluster: ClusterAccess,
  protocol: string,
  caller: Caller,
  host: string,
  ports: readonly PortAccess[],
): boolean {
  if (isAdministrator(cluster, caller)) return true;
  if (cluster.requiresCertificates && !caller.hasCertificate) return false;
  if (cluster.logins.includes(protocol) || cluster.acls.includes(protocol)) return false;
  return ports.some((port) => {
    if (port.protocol !== protocol || !port.isNamed) return false;
    if (!port.hosts?.some((one) => caller.isLocal || one === '*' || one === host)) return false;
    const hasCertificate = caller.hasCertificate && port.name.endsWith('-tls');
    return portRefusal(cluster, port, { ...caller, hasCertificate }) === undefined;
  });
}

/**
 * Whether a client of another protocol's port may take a lock in this protocol too, for a joint
 * hold. It may unless this protocol asks for a login or a certificate that it has not given.
 */
export function mayJoinLockOf(cluster: ClusterAccess, protocol: string, caller: Caller): boolean {
  if (isAdministrator(cluster, caller)) return true;
  if (cluster.requiresCertificates && !caller.hasCertificate) return false;
  return !cluster.logins.includes(protocol);
}

/** A request on a protocol's port to add a member, or to change a member's peer address. */
export interface Placement {
  /** The other protocols that have stored data, and for which `mayReadAllOf` does not hold. */
  readonly unreadable: readonly string[];
  /** Members send nothing to an address that has no peer certificate. */
  readonly needsCertificate: boolean;
  /** The caller is etcd's root, or has proved a ZooKeeper secret. */
  readonly authenticated: boolean;
  /** The peer port would serve a member at that address. */
  readonly couldJoin: boolean;
}

/**
 * The leader sends all protocols' data to a member's address. Any client can make itself etcd's
 * root, so a login counts only where the peer port would serve that address anyway.
 */
export function placementRefusal(placement: Placement): string | undefined {
  const { unreadable, needsCertificate, authenticated, couldJoin } = placement;
  if (unreadable.length === 0 || needsCertificate || (authenticated && couldJoin)) return undefined;
  return (
    `a member at that address would receive the data of ${unreadable.join(', ')}, which this ` +
    'client may not read; use the `lockstep` command as an administrator, or give the members ' +
    '--peer-cert-file; see docs/reference/access.md'
  );
}

/** Whether the admin port shows data to callers that are neither administrators nor tenants. */
export const isAdminDataOpen = (cluster: ClusterAccess, openAdmin: boolean): boolean =>
  openAdmin && !isProtected(cluster);

/** Why the port does not serve this caller, with the setting that lifts it. */
export function portRefusal(
  cluster: ClusterAccess,
  port: PortAccess,
  caller: Caller,
): string | undefined {
  const hasOwnLogin = cluster.logins.includes(port.protocol);
  if (hasOwnLogin && !cluster.guests?.includes(port.protocol)) return undefined;
  if (caller.hasCertificate || caller.isNamedAdministrator) return undefined;
  // Any ZooKeeper client can set an ACL, which must not cut off the other protocols' clients.
  // Only a member receives all data, whatever its ACLs say.
  const isPeer = port.protocol === 'peer';
  if (!port.isNamed && !hasOwnLogin && (isPeer ? isProtected(cluster) : hasLogin(cluster))) {
    return (
      `the cluster is protected by a login${isPeer ? ' or a znode ACL' : ''}, but the ` +
      `${port.name} port has no login and no setting names it; ` +
      `to serve any client there, set --listen-${port.name}`
    );
  }
  if (caller.isLocal || port.remoteNeeds === undefined) return undefined;
  return (
    `the ${port.name} port has no password, so it serves only this machine (protected mode); ` +
    `set a password, or ${port.remoteNeeds}`
  );
}
