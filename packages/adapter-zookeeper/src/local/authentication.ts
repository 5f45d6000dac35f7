import { isAscii } from 'node:buffer';
import { createHash } from 'node:crypto';
import { type ByteString, toByteString } from '@lockstep/model';
import { ANY_SASL, type Identity } from '../state/acl.ts';
import type { Wire } from '../wire/wire.ts';
import type { SaslExchange } from './sasl.ts';

/** How clients authenticate. ACLs are replicated, so all members need the same options. */
export interface AuthenticationOptions {
  /** `super:<base64 of the digest>`. A client with these credentials passes all ACL checks. */
  readonly superDigest?: string;
  /** The hash of `user:password` in digest ACLs, by its Node.js name. Default: sha1. */
  readonly digestAlgorithm?: string;
  /** Neither auth packets nor new ACLs may use the scheme `digest`. */
  readonly refusesDigest?: boolean;
  /** Schemes that ACLs may name although this member cannot authenticate them. */
  readonly otherSchemes?: readonly string[];
  /** Passwords by user for SASL DIGEST-MD5, read on each attempt. If omitted, SASL is off. */
  readonly saslUsers?: ReadonlyMap<string, string>;
  /** Replaces DIGEST-MD5 with another mechanism, such as GSSAPI. Called once for a connection. */
  readonly newSaslExchange?: () => SaslExchange;
  /** SASL users, and a client certificate's subject, that pass all ACL checks. */
  readonly saslSuperUser?: string;
  readonly saslSuperUsers?: readonly string[];
  readonly x509SuperUser?: string;
  /** Every SASL user matches ACL entries for this name (`letAnySaslUserDoX`). */
  readonly saslSharedUser?: string;
  /** Every client passes all ACL checks (`skipACL`). */
  readonly everybodyIsSuper?: boolean;
  /** Only connections that have an identity of one of these schemes are served. */
  readonly requiredSchemes?: readonly string[];
  /** A connection whose SASL exchange fails stays open, without a SASL identity. */
  readonly allowsFailedSasl?: boolean;
  /** Called with the reason for every failed authentication. The text never has a password. */
  readonly onFailure?: (text: string) => void;
}

/** Identity of a digest ACL: user, colon, base64 of the digest of `user:password`. */
export function digestIdentity(credentials: Uint8Array, algorithm = 'sha1'): ByteString {
  const user = toByteString(credentials).split(':')[0] ?? '';
  return `${user}:${createHash(algorithm).update(credentials).digest('base64')}`;
}

/** Passes all ACL checks. */
const SUPER: Identity = { scheme: 'super', id: '' };

const idOf = (text: string): ByteString => toByteString(Buffer.from(text));

/** The first id is the identity. The others only match ACLs that spell it in another way. */
function spelled(scheme: string, ids: readonly ByteString[]): Identity[] {
  return [...new Set(ids)].map((id, i) => ({ scheme, id, ...(i > 0 && { isHidden: true }) }));
}

export const isSuperDigest = (id: ByteString, { superDigest }: AuthenticationOptions): boolean =>
  superDigest !== undefined && id === idOf(superDigest);

/** ZooKeeper decodes credentials in its JVM's charset, so an ACL may hash misdecoded text. */
function readingsOf(credentials: Uint8Array): Uint8Array[] {
  if (isAscii(credentials)) return [credentials];
  const latin1 = toByteString(credentials);
  const ascii = latin1.replace(/[\x80-\xff]/g, '\ufffd');
  const texts = [Buffer.from(credentials).toString(), latin1, ascii];
  return [credentials, ...texts.map((text) => Buffer.from(text))];
}

/**
 * The identities that an auth packet adds to a connection, or undefined for AuthFailed. A wrong
 * digest password is accepted here and fails at the ACL check. Every connection already has `ip`.
 */
export function authenticate(
  scheme: ByteString,
  credentials: Uint8Array,
  options: AuthenticationOptions,
): readonly Identity[] | undefined {
  if (scheme === 'ip') return [];
  if (scheme !== 'digest' || options.refusesDigest === true) return undefined;
  const ids = readingsOf(credentials).map((one) => digestIdentity(one, options.digestAlgorithm));
  const identities = spelled('digest', ids);
  return isSuperDigest(ids[0]!, options) ? [SUPER, ...identities] : identities;
}

/** The identities of a new connection: its address and its certificate's subject. */
export function identitiesOfWire(
  { address, certificateName, certificateAliases = [] }: WireNames,
  { x509SuperUser, everybodyIsSuper }: AuthenticationOptions,
): readonly Identity[] {
  const names = certificateName === undefined ? [] : [certificateName, ...certificateAliases];
  const identities = [{ scheme: 'ip', id: address }, ...spelled('x509', names.map(idOf))];
  if (x509SuperUser !== undefined && names.includes(x509SuperUser)) identities.push(SUPER);
  return everybodyIsSuper === true ? [...identities, { ...SUPER, isHidden: true }] : identities;
}

export type WireNames = Pick<Wire, 'address' | 'certificateName' | 'certificateAliases'>;

export function identitiesOfSasl(
  user: string,
  { saslSuperUser, saslSuperUsers = [], saslSharedUser = user }: AuthenticationOptions,
): readonly Identity[] {
  const identities = spelled('sasl', [user, saslSharedUser].map(idOf));
  if (user === 'super') identities.push(ANY_SASL);
  if (user === saslSuperUser || saslSuperUsers.includes(user)) identities.push(SUPER);
  return identities;
}

/** Identities as whoAmI shows them. A digest identity shows only its user. */
export function visibleIdentities(identities: readonly Identity[]): readonly Identity[] {
  return identities
    .filter(({ isHidden }) => !isHidden)
    .map(({ scheme, id }) => {
      const user = scheme === 'digest' ? (id.split(':')[0] ?? '') : id;
      return { scheme, id: user };
    });
}
