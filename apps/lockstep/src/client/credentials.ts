// What the command line presents to members: set once, before a command runs.
import { readFileSync } from 'node:fs';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import { LockstepError } from '@lockstep/model';
import { readSecretLines } from '../settings/secret-file.ts';
import { expandHome } from '../settings/text-file.ts';

export type Credentials = Partial<
  Record<'cacert' | 'cert' | 'key' | 'adminToken' | 'adminTokenFile', string | undefined>
>;

let security: ConnectionOptions = {};

/** The CA and the client certificate for TLS connections to members. */
export const memberSecurity = (): ConnectionOptions => security;

/** Takes the certificate files that the command line names; empty: none. Throws INVALID_OPTION. */
export function trustMembers(files: Credentials): void {
  const read = (flag: 'cacert' | 'cert' | 'key'): Buffer | undefined => {
    const file = files[flag];
    if (file === undefined) return undefined;
    try {
      return readFileSync(expandHome(file));
    } catch (error) {
      throw new LockstepError('INVALID_OPTION', `--${flag}`, file, (error as Error).message);
    }
  };
  const [ca, cert, key] = [read('cacert'), read('cert'), read('key')];
  if (cert !== undefined) {
    try {
      if (key === undefined) throw new Error('it needs --key');
      createSecureContext({ cert, key });
    } catch (error) {
      const { reason, message } = error as Error & { reason?: string };
      const why = reason === undefined ? message : `with --key ${files.key}: ${reason}`;
      throw new LockstepError('INVALID_OPTION', '--cert', files.cert!, why);
    }
  }
  security = { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
}

let token: string | undefined;
let tokenNeedsTls = false;

/** Takes the token for the admin `addresses` that the user named. Throws INVALID_OPTION. */
export function useAdminToken(given: Credentials, addresses: readonly string[]): void {
  const { adminTokenFile: file, adminToken } = given;
  const text = file === undefined ? adminToken : readSecretLines('--admin-token-file', file)[0];
  token = text?.trim();
  tokenNeedsTls = addresses.every((address) => address.startsWith('https://'));
  if (token === undefined || /^[ -~]+$/.test(token)) return;
  const place = file === undefined ? 'LOCKSTEP_ADMIN_TOKEN' : `--admin-token-file ${file}`;
  throw new LockstepError('INVALID_OPTION', place, 'the token', 'it must be one line of ASCII');
}

/** A user who named only TLS addresses does not send the token to a member's plain one. */
export const adminTokenFor = (address: string): string | undefined =>
  tokenNeedsTls && !address.startsWith('https://') ? undefined : token;
