import {
  type AdminOptions,
  backupRoute,
  bridgeFindingsRoute,
  bridgeRoutes,
  clientRoutes,
  clusterRoute,
  finalizeRoute,
  keyRoutes,
  LockStream,
  LongHolds,
  leaseRoute,
  lockMetrics,
  lockRoutes,
  lockRows,
  type MeasuredProtocol,
  startAdmin,
  tenantFindingsRoute,
  tenantMetrics,
  tenantRoutes,
  ticketRoute,
  usageRoute,
  WaitMonitor,
  WorkMonitor,
  workRoutes,
} from '@lockstep/admin';
import { isAdminDataOpen, RefusalLog } from '@lockstep/listener';
import type { Closable } from '../member/shutdown.ts';
import { addressesOf, parseAddress, parseList } from '../settings/option-value.ts';
import { listenAddressesOf } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import { VERSION } from '../version.ts';
import { consoleDirectory } from './console-directory.ts';
import { httpPortOf, type Port } from './port.ts';
import { ADAPTER_PORTS, type MemberContext, type Registration } from './registration.ts';
import { flagNaming, unconfinedProtocols } from './tenants.ts';
import { workSourceOf } from './work.ts';

export const adminPort = (settings: Settings): Port => httpPortOf(settings, 'admin');

/** How the port recognizes administrators, also while the member starts. */
export function adminAccess({
  settings,
  security,
  log,
}: Pick<MemberContext, 'settings' | 'security' | 'log'>): Pick<
  AdminOptions,
  'names' | 'token' | 'localSecret' | 'onWrongToken'
> {
  const known = [
    ...addressesOf(settings['listen-admin']),
    ...addressesOf(settings['advertise-admin']),
  ];
  const names = known.map((text) => parseAddress(text)!.host);
  const refusals = new RefusalLog(
    (text) => log.warn(text),
    () => performance.now(),
  );
  return {
    names,
    token: security.adminToken,
    localSecret: security.localSecret,
    onWrongToken: (caller: string) => refusals.add(`Refused a wrong admin token from ${caller}.`),
  };
}

/** Resolves to undefined when the admin port is closed. */
export async function openAdmin(
  member: MemberContext,
  adapters: readonly Registration[],
  served: readonly MeasuredProtocol[],
): Promise<Closable | undefined> {
  const { settings, security, replica, metrics, isProtected } = member;
  const [listenAddress] = listenAddressesOf(settings, 'listen-admin', security);
  if (listenAddress === undefined) return undefined;
  const { host, port } = parseAddress(listenAddress.address)!;
  const { credentials } = listenAddress;
  const options = {
    ...adminContents(member, adapters, served),
    replica,
    version: VERSION,
    host,
    port,
    credentials,
    ...adminAccess(member),
    skipsAcls: member.zoo?.server.authentication?.everybodyIsSuper,
    audit: member.audit,
    metricsNames: parseList(settings['metrics-names']),
    ports: ADAPTER_PORTS,
    consoleDirectory: consoleDirectory(),
  };
  const peersSecured = security.peers !== undefined;
  const isOpen = settings['open-admin'] === 'true';
  const guarded = (): boolean => !replica.joined || !isAdminDataOpen(member.access(), isOpen);
  return new Promise((resolve, reject) => {
    startAdmin({ ...options, peersSecured, metrics, guarded, isProtected }, (error, admin) =>
      error === undefined ? resolve(admin) : reject(error),
    );
  });
}

/** The routes and listings of the port. */
export function adminContents(
  member: MemberContext,
  adapters: readonly Registration[],
  served: readonly MeasuredProtocol[],
): Required<Pick<AdminOptions, 'routes' | 'locks' | 'tenantLocks'>> {
  const { settings, replica, metrics } = member;
  const protocols = adapters.map(({ adapter }) => adapter);
  const extensions = protocols.map(({ extension }) => extension);
  const { bridges, clients } = member.monitor;
  const monitor = member.history.locks;
  metrics.include(lockMetrics(monitor));
  metrics.includeAboutTenants(tenantMetrics(replica, ADAPTER_PORTS.clock));
  const longHolds = new LongHolds(monitor, (protocol) =>
    served.find(({ adapter }) => adapter.name === protocol)?.open?.awaitedLocks?.(),
  );
  member.monitor.addCheck(() => longHolds.tick());
  const workSource = workSourceOf(replica);
  const work = new WorkMonitor(workSource, ADAPTER_PORTS.clock, (error) =>
    member.log.error(`The survey of jobs and groups failed; please report this: ${error}`),
  );
  member.monitor.addCheck(() => work.tick());
  metrics.include(work.metrics());
  metrics.includeAboutTenants(work.namedMetrics());
  if (clients)
    clients.ownWaiters = () =>
      served.map(({ adapter, open }) => [adapter.name, open?.unqueuedWaiters?.()]);
  const waits = clients && new WaitMonitor(monitor, clients.unqueued);
  member.monitor.addCheck(() => waits?.tick() ?? []);
  return {
    locks: (clusterMs) => lockRows(monitor, clusterMs),
    tenantLocks: (clusterMs, tenant) => lockRows(monitor, clusterMs, tenant),
    routes: [
      clusterRoute(member.monitor),
      finalizeRoute(replica),
      ticketRoute,
      backupRoute(() => member.monitor.view()),
      ...keyRoutes(replica, protocols),
      usageRoute(replica, protocols),
      leaseRoute(replica, protocols, monitor.identify),
      ...(clients ? clientRoutes(replica, clients, protocols) : []),
      ...bridgeRoutes(replica, extensions, bridges),
      ...(bridges ? [bridgeFindingsRoute(monitor, extensions, bridges)] : []),
      ...tenantRoutes({
        replica,
        ports: ADAPTER_PORTS,
        calls: clients?.calls,
        verifiesCertificates: () => settings['trusted-ca-file'] !== '',
        flagNaming: (name) => flagNaming(settings, name),
        unconfined: () => unconfinedProtocols(adapters, settings, replica.state),
      }),
      tenantFindingsRoute(replica, ADAPTER_PORTS.clock),
      ...workRoutes(workSource),
      member.history,
      ...member.history.changeRoutes,
      ...lockRoutes(monitor, waits),
      new LockStream({ monitor, cluster: member.monitor }),
      ...adapters.flatMap((one) => one.routes?.(member) ?? []),
    ],
  };
}
