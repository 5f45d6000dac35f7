// Authorization for the admin port, including WebSocket upgrades.
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import {
  CHALLENGE_HEADER,
  type Credentials,
  callerOn,
  certificateNameOf,
  clusterAccess,
  describeSocket,
  isAdministrator,
  isAdministratorSocket,
  isFromForeignPage,
  isLoopbackSocket,
  isMeant,
} from '@lockstep/listener';
import type { StateReader } from '@lockstep/state-machine';
import { credentialOfCertificate, tenantsOf } from '@lockstep/tenants';
import { type AdminToken, bearerOf } from './admin-token.ts';
import type { ApiFailure } from './api.ts';
import { isConsolePath } from './console-files.ts';
import type { TenantCaller } from './tenants/tenant-scope.ts';

/** Routes outside `/api` that return clients' data. */
const CONTENTS: readonly string[] = ['/snapshot', '/locks'];
const LOGIN: readonly string[] = ['/api/session', '/api/login', '/api/logout'];
/** They also answer OPTIONS, which is the default method of HAProxy's checks. */
export const HEALTH_PATHS: readonly string[] = ['/health', '/livez', '/readyz'];
/** Probes and collectors use many host names, and get no client data. */
const PROBES: readonly string[] = [...HEALTH_PATHS, '/metrics'];

export const NAME_ADMINISTRATORS =
  "run `lockstep` on the member's machine as root or as the member's user, or start the members " +
  'with --admin-token-file';

const NO_SECRET =
  'the member cannot write its local secret, so not even root can log in; see its log, and ' +
  '--local-secret-dir';

const LOGIN_REQUIRED = {
  error: "this cluster requires a tenant's secret or an administrator",
  hint: NAME_ADMINISTRATORS,
};

export const GUARDED = {
  error:
    'this cluster requires authentication or has ACLs, so a local connection or a client ' +
    'certificate alone may not read its data here',
  hint: `${NAME_ADMINISTRATORS}; see docs/operations/security.md`,
};

const NOT_OPEN = {
  error: 'the admin port serves other machines only health checks and metrics',
  hint: 'to let them read all data without a login, start the members with --open-admin',
};

export const REMOTE_WRITE = {
  error: "admin writes require a connection from the member's own machine, or a client certificate",
  hint: 'to administer from other machines, start the members with --admin-token-file',
};

export interface AccessRules {
  /** Without credentials, the port serves plain HTTP. */
  readonly credentials?: Credentials | undefined;
  /** Host names accepted over plain HTTP, besides IP addresses and localhost. */
  readonly names?: readonly string[];
  /** True while only trusted callers may read clients' data. Defaults to true if a token is set. */
  readonly guarded?: () => boolean;
  /** Whether the cluster has a login, ACLs or named administrators. Defaults to true. */
  readonly isProtected?: () => boolean;
  /** Keys' own ACLs hide nothing, as with ZooKeeper's `skipACL`. */
  readonly skipsAcls?: boolean | undefined;
  /** If there are any, only certificates with these common names get the metrics about tenants. */
  readonly metricsNames?: readonly string[];
  /** Called for each request or login with a wrong token. */
  readonly onWrongToken?: (caller: string) => void;
}

export type HttpFailure = readonly [status: number, body: ApiFailure];

const tokens = new WeakMap<Socket, AdminToken>();

/** From now on this checks the credentials of the server's requests. */
export function useToken(server: Server, token: AdminToken): void {
  for (const event of ['connection', 'secureConnection']) {
    server.prependListener(event, (socket: Socket) => tokens.set(socket, token));
  }
}

/** The token of the server that received the request. */
export const tokenOf = ({ socket }: IncomingMessage): AdminToken | undefined => tokens.get(socket);

/**
 * Lets a local command repeat its request as an administrator; see `local-secret.ts`. Call it only
 * for a request that has had no effect.
 */
export function offerLocalLogin(response: ServerResponse): void {
  const { req: request } = response;
  if (request.headers.authorization !== undefined || tenantOfRequest(request) !== undefined) return;
  const challenge = tokenOf(request)?.localSecret?.challenge(request.socket);
  if (challenge !== undefined) response.setHeader(CHALLENGE_HEADER, challenge);
}

const tenants = new WeakMap<IncomingMessage, TenantCaller | undefined>();

export function setTenant(request: IncomingMessage, tenant: TenantCaller | undefined): void {
  tenants.set(request, tenant);
}

export const tenantOfRequest = (request: IncomingMessage): TenantCaller | undefined =>
  tenants.get(request);

/** Whether only its address or an ordinary certificate makes the caller an administrator. */
export const isTrustedUnnamed = (request: IncomingMessage): boolean =>
  isTrusted(request) &&
  tokenOf(request)?.proofOf(request) === undefined &&
  !isAdministratorSocket(request.socket);

/** Of the paths that are no `ApiRoute`, a tenant may use only these. */
export function isOpenToTenants({ method }: IncomingMessage, path: string): boolean {
  const isRead = method === 'GET' || method === 'HEAD';
  return (
    LOGIN.includes(path) ||
    (method === 'OPTIONS' && HEALTH_PATHS.includes(path)) ||
    (isRead && (PROBES.includes(path) || isConsolePath(path) || path === '/locks'))
  );
}

/** Collectors often have only an ordinary client certificate, but so have removed tenants. */
export function mayLearnTenants(
  request: IncomingMessage,
  rules: AccessRules,
  state: StateReader,
): boolean {
  if (tenantOfRequest(request) !== undefined) return false;
  if (mayRead(request, rules) || rules.isProtected?.() === false) return true;
  if ((request.socket as TLSSocket).authorized !== true) return false;
  const name = certificateNameOf(request.socket) ?? '';
  if (rules.metricsNames?.length) return rules.metricsNames.includes(name);
  return !tenantsOf(state).settings.retired?.includes(credentialOfCertificate(name).value);
}

/** Whether a request changes the cluster or reads clients' data. */
export const isSensitive = (request: IncomingMessage, path: string): boolean =>
  request.method === 'POST' || CONTENTS.includes(path) || path.startsWith('/api/');

/** Whether a request is sensitive and does not come from an administrator. */
export function needsTrust(request: IncomingMessage, path: string): boolean {
  return isSensitive(request, path) && !LOGIN.includes(path) && !isTrusted(request);
}

/** Whether the caller may change the cluster. */
export function isTrusted(request: IncomingMessage): boolean {
  if (tenantOfRequest(request) !== undefined) return false;
  const token = tokenOf(request);
  const proof = token?.proofOf(request);
  const cluster = clusterAccess();
  const caller = callerOn(request.socket);
  return isAdministrator(token?.isSet ? { ...cluster, namesAdministrators: true } : cluster, {
    ...caller,
    // Only an administrator gets a console login.
    isNamedAdministrator:
      caller.isNamedAdministrator || proof === 'admin token' || proof === 'console login',
    hasLocalSecret: proof === 'local secret',
  });
}

/** Whether the caller may read clients' data. A tenant may read its own part. */
export function mayRead(request: IncomingMessage, rules: AccessRules): boolean {
  if (isTrusted(request) || tenantOfRequest(request) !== undefined) return true;
  const isGuarded = rules.guarded?.() ?? tokenOf(request)?.isSet;
  return !isGuarded && !lacksCertificate(request, rules);
}

/** Why the request is refused before routing; undefined if it may proceed. */
export function refusalOf(
  request: IncomingMessage,
  path: string,
  rules: AccessRules,
  requiresLogin = false,
): HttpFailure | undefined {
  if (!PROBES.includes(path) && !isMeant(request, rules.names ?? [])) {
    const { host } = request.headers;
    return [421, { error: `unknown host '${host}'; use the IP address, or set --advertise-admin` }];
  }
  if (isSensitive(request, path) && isFromForeignPage(request)) {
    return [403, { error: 'requests from web pages of another origin are refused' }];
  }
  const isForLogin = LOGIN.includes(path) || (request.method !== 'POST' && isConsolePath(path));
  const { socket } = request;
  const isStranger = !isLoopbackSocket(socket) && !(socket as TLSSocket).authorized;
  const isPrivate = (requiresLogin || isStranger) && !PROBES.includes(path);
  const isRestricted = isPrivate || isSensitive(request, path) || lacksCertificate(request, rules);
  if (isForLogin || !isRestricted || mayRead(request, rules)) return undefined;
  if (tokenOf(request)?.isSet && bearerOf(request) !== undefined)
    rules.onWrongToken?.(callerOf(request));
  if (requiresLogin) return untrusted(request, LOGIN_REQUIRED);
  if (rules.isProtected?.() !== false) return untrusted(request, GUARDED);
  return untrusted(request, request.method === 'POST' ? REMOTE_WRITE : NOT_OPEN);
}

/** The error for an untrusted caller. `otherwise` applies without an admin token, CA or names. */
export function untrusted(request: IncomingMessage, otherwise: ApiFailure): HttpFailure {
  const hint = 'see docs/operations/security.md';
  if (tokenOf(request)?.isSet) {
    const isWrong = bearerOf(request) !== undefined;
    const error = isWrong ? 'the admin token is wrong' : 'this request needs the admin token';
    return [401, { error, hint }];
  }
  if (isLoopbackSocket(request.socket) && tokenOf(request)?.localSecret?.hasFailed) {
    return [403, { ...otherwise, hint: NO_SECRET }];
  }
  if (!clusterAccess().namesAdministrators) return [403, otherwise];
  return [403, { error: 'this request needs an admin certificate', hint }];
}

/** The handshake accepts browsers without a certificate, but only so that they can log in. */
const lacksCertificate = ({ socket }: IncomingMessage, { credentials }: AccessRules): boolean =>
  credentials?.asksClients === true && !(socket as TLSSocket).authorized;

/** Who sent a request, as the audit log names them. */
export function callerOf(request: IncomingMessage): string {
  const origin = describeSocket(request.socket);
  const tenant = tenantOfRequest(request);
  if (tenant !== undefined) return `${origin} (tenant ${tenant.rights().name})`;
  const proof = tokenOf(request)?.proofOf(request);
  return proof === undefined ? origin : `${origin} (${proof})`;
}
