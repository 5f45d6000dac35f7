import { createHash } from 'node:crypto';
import { type ByteString, toByteString } from '@lockstep/model';
import type { Identity } from '../state/acl.ts';

/** How clients may say who they are; the same on all members, as ACLs are. */
export interface AuthenticationOptions {
  /** `super:<base64 of the digest>`: whoever proves it passes all permission checks. */
  readonly superDigest?: string;
  /** Digest of `user:password` in ACLs, as Node names it; left out: sha1. */
  readonly digestAlgorithm?: string;
  /** Passwords by user for SASL DIGEST-MD5; left out: no SASL. */
  readonly saslUsers?: ReadonlyMap<string, string>;
  /** SASL user, and subject of a client certificate, that pass all permission checks. */
  readonly saslSuperUser?: string;
  readonly x509SuperUser?: string;
  /** Everybody passes all permission checks (`skipACL`). */
  readonly everybodyIsSuper?: boolean;
  /** Only connections that have an identity of one of these schemes are served. */
  readonly requiredSchemes?: readonly string[];
  /** A connection whose SASL exchange fails goes on without that identity. */
  readonly allowsFailedSasl?: boolean;
}

/** Identity of a digest ACL: user, colon, base64 of the digest of `user:password`. */
export function digestIdentity(credentials: Uint8Array, algorithm = 'sha1'): ByteString {
  const user = toByteString(credentials).split(':')[0] ?? '';
  return `${user}:${createHash(algorithm).update(credentials).digest('base64')}`;
}

/** Whoever has it passes all permission checks. */
const SUPER: Identity = { scheme: 'super', id: '' };

/**
 * Identities that an auth packet adds to a connection; undefined: refused (AuthFailed). Digest
 * never fails, since the ACL decides later; `ip` is known already.
 */
export function authenticate(
  scheme: ByteString,
  credentials: Uint8Array,
  { superDigest, digestAlgorithm }: AuthenticationOptions,
): readonly Identity[] | undefined {
  if (scheme === 'ip') return [];
  if (scheme !== 'digest') return undefined;
  const id = digestIdentity(credentials, digestAlgorithm);
  const identity = { scheme: 'digest', id };
  return id === superDigest ? [SUPER, identity] : [identity];
}

/** What a connection is before it has said anything: its address, and its certificate's subject. */
export function identitiesOfWire(
  address: string,
  certificateName: string | undefined,
  { x509SuperUser, everybodyIsSuper }: AuthenticationOptions,
): readonly Identity[] {
  const identities = [{ scheme: 'ip', id: address }];
  if (certificateName !== undefined) {
    identities.push({ scheme: 'x509', id: toByteString(Buffer.from(certificateName)) });
  }
  const isSuper = certificateName !== undefined && certificateName === x509SuperUser;
  return isSuper || everybodyIsSuper === true ? [...identities, SUPER] : identities;
}

/** What a completed SASL exchange proves. */
export function identitiesOfSasl(
  user: string,
  { saslSuperUser }: AuthenticationOptions,
): readonly Identity[] {
  const identity = { scheme: 'sasl', id: toByteString(Buffer.from(user)) };
  return user === saslSuperUser ? [identity, SUPER] : [identity];
}

/** Identities as whoAmI shows them: of a digest only the user. */
export function visibleIdentities(identities: readonly Identity[]): readonly Identity[] {
  return identities.map(({ scheme, id }) => {
    const user = scheme === 'digest' ? (id.split(':')[0] ?? '') : id;
    return { scheme, id: user };
  });
}
