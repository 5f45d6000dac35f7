import { type BinaryReader, BinaryWriter, type ByteString } from '@lockstep/model';
import { isInSubnet, parseSubnet } from '../wire/addresses.ts';
import { Permission } from '../wire/opcodes.ts';

/** An identity of a connection. Every connection has `ip`; authentication adds others. */
export interface Identity {
  readonly scheme: ByteString;
  readonly id: ByteString;
  /** It matches ACLs, but `auth` does not expand to it and whoAmI does not show it. */
  readonly isHidden?: boolean;
}

/**
 * Matches every `sasl` entry, as ZooKeeper's SASL user `super` does. Members below
 * `SINCE.zookeeperSuperUser` would apply a command with it differently.
 */
export const ANY_SASL: Identity = { scheme: 'any-sasl', id: '', isHidden: true };

export interface AclEntry extends Identity {
  /** Bits of `Permission`; unknown bits are kept. */
  readonly perms: number;
}

export type Acl = readonly AclEntry[];

/** All permissions for world:anyone. Nearly every node has this ACL, so they share one object. */
export const OPEN_ACL: Acl = [{ perms: Permission.All, scheme: 'world', id: 'anyone' }];
/** READ for world:anyone: the ACL of `/zookeeper/config`. */
export const READ_ACL: Acl = [{ perms: Permission.Read, scheme: 'world', id: 'anyone' }];

/** A client whose rights are checked. */
export interface Identified {
  readonly identities: readonly Identity[];
}

/** The identities of the client that writes an ACL, and the schemes that the ACL may name. */
export interface AclAuthor extends Identified {
  readonly schemes: ReadonlySet<string>;
}

/** The schemes whose identities `auth` expands to. */
const AUTHENTICATED: ReadonlySet<string> = new Set(['digest', 'sasl', 'x509']);

/**
 * Far above real use. Unknown permission bits make entries distinct, and `auth` multiplies them.
 */
const ENTRIES_MAX = 1000;
/** Limit on the expansion of `auth` in one ACL. Each short entry expands to all identities. */
const AUTH_BYTES_MAX = 64 * 1024;

/** Bytes of the schemes and ids in an ACL or among identities. */
export function identityBytes(list: readonly Identity[]): number {
  return list.reduce((bytes, { scheme, id }) => bytes + scheme.length + id.length, 0);
}

/** Returns the shared `OPEN_ACL` if `acl` equals it. */
export function internAcl(acl: Acl): Acl {
  const first = acl[0];
  const open =
    acl.length === 1 &&
    first?.perms === Permission.All &&
    first.scheme === 'world' &&
    first.id === 'anyone';
  return open ? OPEN_ACL : acl;
}

/**
 * An ACL as it will be stored: duplicates dropped, then `auth` replaced by the connection's proven
 * identities, order kept. Undefined when it is not acceptable (InvalidAcl).
 */
export function resolveAcl(
  acl: readonly AclEntry[] | null,
  { identities, schemes }: AclAuthor,
): Acl | undefined {
  if (acl === null || acl.length === 0 || acl.length > ENTRIES_MAX) return undefined;
  if (internAcl(acl) === OPEN_ACL && schemes.has('world')) return OPEN_ACL;
  const resolved: AclEntry[] = [];
  let authBytes = 0;
  for (const entry of withoutDuplicates(acl)) {
    if (resolved.length > ENTRIES_MAX) return undefined;
    if (entry.scheme === 'auth') {
      const proven = identities.filter((one) => AUTHENTICATED.has(one.scheme) && !one.isHidden);
      authBytes += identityBytes(proven);
      if (proven.length === 0 || authBytes > AUTH_BYTES_MAX) return undefined;
      for (const identity of proven) resolved.push({ perms: entry.perms, ...identity });
    } else if (schemes.has(entry.scheme) && isAcceptable(entry)) resolved.push(entry);
    else return undefined;
  }
  return internAcl(resolved);
}

/** Runs before `auth` is expanded, so the expansion may still duplicate another entry. */
function withoutDuplicates(acl: readonly AclEntry[]): AclEntry[] {
  const kept: AclEntry[] = [];
  for (const { perms, scheme, id } of acl) {
    if (kept.some((k) => k.perms === perms && k.scheme === scheme && k.id === id)) continue;
    kept.push({ perms, scheme, id });
  }
  return kept;
}

function isAcceptable({ scheme, id }: AclEntry): boolean {
  if (scheme === 'world') return id === 'anyone';
  // Java's split drops empty parts at the end.
  if (scheme === 'digest') return /^[^:]*:[^:]+:*$/.test(id);
  if (scheme === 'ip') return parseSubnet(id) !== undefined;
  // A distinguished name; compared with a certificate's as text.
  if (scheme === 'x509') return /^$|^\s*[\w.]+\s*=/.test(id);
  // With a realm it must be a Kerberos principal: name[/host]@realm.
  return scheme === 'sasl' && /^[^@]*$|^[^/@]*(\/[^/@]*)?@[^/@]*$/.test(id);
}

/** Checks of ACLs up to this length are not cached. */
const SHORT_ACL_ENTRIES = 4;
/** Cached results by permission, since one multi can check 50,000 times. The keys are immutable. */
const verdicts = new WeakMap<readonly Identity[], WeakMap<Acl, boolean[]>>();

/** Whether one of the identities has the permission; `super` has all. */
export function permits(acl: Acl, permission: number, client: Identified): boolean {
  if (acl === OPEN_ACL) return true;
  if (acl.length <= SHORT_ACL_ENTRIES) return grants(acl, permission, client);
  const byAcl = verdicts.get(client.identities) ?? new WeakMap<Acl, boolean[]>();
  const known = byAcl.get(acl) ?? [];
  if (known[permission] === undefined) {
    known[permission] = grants(acl, permission, client);
    verdicts.set(client.identities, byAcl.set(acl, known));
  }
  return known[permission];
}

function grants(acl: Acl, permission: number, client: Identified): boolean {
  const granting = acl.filter((entry) => (entry.perms & permission) !== 0);
  if (granting.some((entry) => entry.scheme === 'world' && entry.id === 'anyone')) return true;
  const known = client.identities;
  if (known.some((identity) => identity.scheme === 'super')) return true;
  return granting.some((entry) => known.some((identity) => matches(entry, identity)));
}

function matches(entry: AclEntry, identity: Identity): boolean {
  if (identity.scheme === ANY_SASL.scheme) return entry.scheme === 'sasl';
  if (entry.scheme !== identity.scheme) return false;
  if (entry.scheme === 'ip') return isInSubnet(identity.id, entry.id);
  return entry.id === identity.id;
}

/** The hash of each digest id replaced by `x`, for readers without ADMIN. */
export function maskDigests(acl: Acl): Acl {
  return acl.map((entry) =>
    entry.scheme === 'digest' ? { ...entry, id: entry.id.replace(/:.*$/s, ':x') } : entry,
  );
}

/** The stored encoding. A length of 0 means the open ACL. */
export function writeAcl(writer: BinaryWriter, acl: Acl): void {
  if (acl === OPEN_ACL) {
    writer.varint(0);
    return;
  }
  writer.varint(acl.length);
  for (const { perms, scheme, id } of acl) {
    writer
      .u32(perms >>> 0)
      .byteString(scheme)
      .byteString(id);
  }
}

export function readAcl(reader: BinaryReader): Acl {
  const count = reader.varint();
  if (count === 0) return OPEN_ACL;
  const acl: AclEntry[] = [];
  for (let left = count; left > 0; left--) {
    acl.push({ perms: reader.u32() | 0, scheme: reader.byteString(), id: reader.byteString() });
  }
  return acl;
}

/** Encodes identities for commands. A connection does this only when its identities change. */
export function encodeIdentities(identities: readonly Identity[]): Uint8Array {
  const writer = new BinaryWriter(64);
  writer.varint(identities.length);
  for (const { scheme, id } of identities) writer.byteString(scheme).byteString(id);
  return writer.copy();
}

export function readIdentities(reader: BinaryReader): readonly Identity[] {
  const identities: Identity[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    identities.push({ scheme: reader.byteString(), id: reader.byteString() });
  }
  return identities;
}
