// What the command line presents to members: set once, before a command runs.
import { X509Certificate } from 'node:crypto';
import { clientUsageFault } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { readSecretLines } from '../settings/secret-file.ts';
import { type SecretFlags, type SecretSource, tenantSecretOf } from './tenant-secret.ts';
import { type ClientTls, readClientTls } from './tls-files.ts';

export type Credentials = SecretFlags &
  Partial<Record<'cacert' | 'cert' | 'key' | 'adminToken' | 'adminTokenFile', string | undefined>>;

let security: ClientTls = {};
let securityFiles: TlsFiles = {};

export type TlsFiles = Pick<Credentials, 'cacert' | 'cert' | 'key'>;

export const memberSecurityFiles = (): TlsFiles => securityFiles;

/** The CA and the client certificate for TLS connections to members. */
export const memberSecurity = (): ClientTls => security;

/** Loads the certificate files that the command line names, if any. Throws INVALID_OPTION. */
export function trustMembers(files: Credentials): void {
  security = readClientTls(files, '--');
  securityFiles = files;
  if (security.cert === undefined) return;
  // Warn here: an admin port with a token would serve the command anyway and hide the fault.
  const fault = clientUsageFault(new X509Certificate(security.cert).toLegacyObject());
  if (fault !== undefined) console.error(`lockstep: members do not accept --cert: ${fault}`);
}

let secret: SecretSource | undefined;

export const tenantSecret = (): string | undefined => secret?.();
export const tenantSecretSource = (): SecretSource | undefined => secret;

/** With undefined, no secret is used, not even a variable's. Throws INVALID_OPTION. */
export function useTenantSecret(given: SecretFlags | undefined): void {
  secret = given && tenantSecretOf(given);
}

let token: string | undefined;
let tokenNeedsTls = false;

/** Loads the token for the admin `addresses` that the user named. Throws INVALID_OPTION. */
export function useAdminToken(given: Credentials, addresses: readonly string[]): void {
  const { adminTokenFile: file, adminToken } = given;
  const text = file === undefined ? adminToken : readSecretLines('--admin-token-file', file)[0];
  // A secret that was typed takes precedence over an admin token from the environment.
  const isTyped = secret !== undefined && (given.secret ?? given.secretFile) !== undefined;
  token = isTyped ? undefined : text?.trim();
  tokenNeedsTls = addresses.every((address) => address.startsWith('https://'));
  if (token === undefined || /^[ -~]+$/.test(token)) return;
  const origin = file === undefined ? 'LOCKSTEP_ADMIN_TOKEN' : `--admin-token-file ${file}`;
  throw new LockstepError('INVALID_OPTION', origin, 'the token', 'it must be one line of ASCII');
}

/** If the user named only TLS addresses, the token is never sent over plain HTTP. */
export const adminTokenFor = (address: string): string | undefined =>
  tokenNeedsTls && !address.startsWith('https://') ? undefined : (token ?? tenantSecret());
