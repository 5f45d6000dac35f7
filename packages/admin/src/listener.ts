import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  bind,
  createHttpServer,
  holdRequest,
  isWebSocket,
  limitBodyStall,
  observeAccess,
} from '@lockstep/listener';
import type { Sliced } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { type AdminSecrets, AdminToken } from './admin-token.ts';
import type { Audit } from './audit.ts';
import { connect, countRequest } from './clients/admin-client.ts';
import { isConsolePath, sendConsoleFile } from './console-files.ts';
import {
  type AccessRules,
  HEALTH_PATHS,
  isOpenToTenants,
  isTrusted,
  mayLearnTenants,
  offerLocalLogin,
  refusalOf,
  tenantOfRequest,
  tokenOf,
  useToken,
} from './guard.ts';
import { LockListing } from './locks.ts';
import { answerLogin } from './login.ts';
import { changeMembers, type MemberPorts, showMembers } from './members.ts';
import type { Metrics } from './metrics.ts';
import { setOption, showOptions } from './options.ts';
import { sendLiveness, sendReadiness } from './probes.ts';
import { type ApiRoute, callRoute } from './route.ts';
import { send } from './send.ts';
import { sendSnapshot } from './snapshot.ts';
import { clusterStatus } from './status.ts';
import { TenantCallers } from './tenants/tenant-callers.ts';
import type { TenantCaller } from './tenants/tenant-scope.ts';
import { acceptUpgrades } from './upgrade.ts';

/** The response of `/locks`. */
export interface LockTable {
  readonly locks: readonly LockRow[];
}

export interface AdminOptions extends AccessRules, AdminSecrets {
  readonly replica: Replica;
  readonly version: string;
  readonly host: string;
  readonly port: number;
  /** Whether peer connections use TLS certificates. */
  readonly peersSecured?: boolean;
  readonly ports: MemberPorts;
  readonly metrics: Metrics;
  /** Locks of all protocols; `clusterMs` is the leader's present cluster time. */
  readonly locks: (clusterMs: number) => LockRow[] | Sliced<LockRow[]>;
  /** The locks that a tenant may see. Without it, `/locks` is closed to tenants. */
  readonly tenantLocks?: (clusterMs: number, tenant: TenantCaller) => Sliced<LockRow[]>;
  /** The routes under `/api`. */
  readonly routes?: readonly ApiRoute[];
  readonly audit?: Audit;
  /** The built web console, if any, served at `/`. */
  readonly consoleDirectory?: string;
}

export interface Admin {
  readonly port: number;
  /** From now on `/readyz` answers 503. */
  markStopping?(): void;
  close(done: () => void): void;
}

/** Starts the admin HTTP server, with the routes in `PATHS` and `options.routes`. */
export function startAdmin(
  given: AdminOptions,
  done: (error: Error | undefined, admin?: Admin) => void,
): void {
  let stopping = false;
  const listing = new LockListing(given.replica);
  const callers = new TenantCallers(given.replica, given.ports.clock);
  const guarded = (): boolean =>
    callers.gate.requiresLogin || (given.guarded?.() ?? given.token !== undefined);
  const options = { ...given, guarded };
  const parts = { listing, callers, isStopping: () => stopping };
  const server = createHttpServer(
    { headersTimeout: 10_000, requestTimeout: 0, shouldUpgradeCallback: isWebSocket },
    options.credentials,
    (request, response) => {
      if (options.replica.clients) countRequest(options.replica.clients, request);
      holdRequest(request, response);
      limitBodyStall(request, 10_000);
      callers.identify(request, response, (refusal) =>
        refusal ? send(response, ...refusal) : answer(options, parts, request, response),
      );
    },
  );
  server.on(options.credentials ? 'secureConnection' : 'connection', (socket) => {
    // Tenants' limits also count the connections that never send a request.
    const { clients, state } = options.replica;
    if (clients && tenantsOf(state).size > 0) connect(clients, socket);
  });
  const { host, port, ports } = options;
  useToken(server, new AdminToken(options, () => ports.clock.wallMs()));
  const closeUpgraded = acceptUpgrades(server);
  const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
  bind(server, { address, flag: '--listen-admin' }, (error, listener) => {
    if (listener === undefined) return done(error);
    const stopObserving = observeAccess(() => guarded() && callers.cutOffUnproven());
    return done(undefined, {
      port: listener.port,
      markStopping() {
        stopping = true;
      },
      close(closed) {
        stopObserving();
        closeUpgraded();
        listener.close(closed, 'destroy');
      },
    });
  });
}

interface Parts {
  readonly listing: LockListing;
  readonly callers: TenantCallers;
  isStopping(): boolean;
}

function answer(
  options: AdminOptions,
  { listing, callers, isStopping }: Parts,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const path = (request.url ?? '/').split('?')[0]!;
  const reply = (status: number, body: object): void => send(response, status, body);
  const refusal = refusalOf(request, path, options, callers.gate.requiresLogin);
  if (refusal !== undefined) {
    // The challenge names a directory, which a page must not learn by DNS rebinding.
    if (refusal[0] === 403) offerLocalLogin(response);
    reply(...refusal);
    return;
  }
  if (answerLogin(options, callers, path, request, response)) return;
  // With --open-admin, the route itself refuses a change.
  if (request.method === 'POST' && !isTrusted(request)) offerLocalLogin(response);
  tokenOf(request)?.closeWithProof(request, response);
  const route = options.routes?.find((one) => one.path === path && one.method === request.method);
  const tenant = tenantOfRequest(request);
  const isOpen = route === undefined ? isOpenToTenants(request, path) : route.tenants === true;
  if (tenant !== undefined && (!isOpen || (path === '/locks' && !options.tenantLocks))) {
    const error = `tenant ${tenant.rights().name} may not use ${request.method} ${path}`;
    reply(403, { error, hint: TENANT_HINT });
    return;
  }
  if (route !== undefined) {
    callRoute(route, request, response, options.audit, options.skipsAcls);
    return;
  }
  if (request.method === 'POST' && path === '/options') {
    setOption(options.replica, request, reply, options.audit);
    return;
  }
  if (request.method === 'POST' && path === '/members') {
    changeMembers(options, request, reply);
    return;
  }
  const isCheck = request.method === 'OPTIONS' && HEALTH_PATHS.includes(path);
  if (request.method !== 'GET' && request.method !== 'HEAD' && !isCheck) {
    reply(405, { error: 'method not allowed; use GET, or POST for /options and /members' });
    return;
  }
  if (options.consoleDirectory !== undefined && isConsolePath(path)) {
    sendConsoleFile(options.consoleDirectory, path, response);
    return;
  }
  switch (path) {
    case '/health':
      sendHealth(options.replica, response);
      return;
    case '/livez':
      sendLiveness(response);
      return;
    case '/readyz':
      sendReadiness(options.replica, isStopping, response);
      return;
    case '/status':
      send(response, 200, clusterStatus(options.replica, options.version));
      return;
    case '/locks':
      listing.answer(
        response,
        (ms) => (tenant ? options.tenantLocks!(ms, tenant) : options.locks(ms)),
        tenant,
      );
      return;
    case '/options':
      showOptions(options.replica, reply);
      return;
    case '/members':
      showMembers(options, reply);
      return;
    case '/snapshot':
      sendSnapshot(options.replica, request, response, reply, options.audit);
      return;
    case '/metrics':
      (mayLearnTenants(request, options, options.replica.state)
        ? options.metrics.textWithTenants()
        : options.metrics.text()
      ).then(
        (text) => send(response, 200, text),
        (error: Error) => send(response, 500, { error: error.message }),
      );
      return;
    default:
      send(response, 404, { error: `${path} not found; available paths: ${PATHS}` });
  }
}

const TENANT_HINT =
  'that needs an administrator; a tenant can only use its own locks, keys, leases and clients';

const PATHS = '/health /livez /readyz /status /locks /members /options /metrics /snapshot';

/** A member is healthy if a read index succeeds, which needs a quorum, and writes commit. */
function sendHealth(replica: Replica, response: ServerResponse): void {
  if (replica.status().diskFull) {
    send(response, 503, { health: 'false', reason: 'no space left on the disk' });
    return;
  }
  replica.readIndex({
    reached: () => {
      const { stalledMs = 0, health } = replica.status();
      if (stalledMs === 0) send(response, 200, { health: 'true' });
      else send(response, 503, { health: 'false', reason: health });
    },
    failed: (error) => send(response, 503, { health: 'false', reason: error.message }),
  });
}
