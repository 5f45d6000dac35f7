// A member from an old folder may have an admin token that the cluster has withdrawn. So members
// compare fingerprints of their tokens, and a new member with another token does not join.
import { createHmac } from 'node:crypto';
import { LockstepError } from '@lockstep/model';
import type { Security } from '../settings/security.ts';
import type { ClusterDescription } from './introduction.ts';

type Token = Security['adminToken'];

/** Enough to tell two tokens apart. */
const FINGERPRINT_DIGITS = 8;

/** One for each token that the member accepts at present. `cluster` is the id in 16 hex digits. */
export function tokenFingerprints(token: Token, cluster: string): string[] {
  const tokens = typeof token === 'string' ? [token] : (token?.value ?? []);
  const fingerprints = tokens.map((one) =>
    createHmac('sha256', one)
      .update(`fingerprint ${cluster}`)
      .digest('hex')
      .slice(0, FINGERPRINT_DIGITS),
  );
  return [...new Set(fingerprints)].sort();
}

/** Throws INVALID_OPTION for a token that none of these peers accepts. 0.11.0 does not say. */
export function refuseUnknownToken(token: Token, peers: readonly ClusterDescription[]): void {
  const known = peers.filter(({ adminTokens }) => adminTokens !== undefined);
  if (known.length === 0) return;
  const accepted = known.flatMap(({ adminTokens }) => adminTokens!);
  if (tokenFingerprints(token, known[0]!.cluster).every((one) => accepted.includes(one))) return;
  throw new LockstepError(
    'INVALID_OPTION',
    typeof token === 'string' ? 'LOCKSTEP_ADMIN_TOKEN' : '--admin-token-file',
    'the token',
    "the cluster's members do not accept it, so it may have been withdrawn; give this member " +
      'the same admin token as the running ones (docs/operations/passwords.md)',
  );
}
