// The facts for the listener's access rules, from this member's settings and the cluster's state.
import {
  type ClusterAccess,
  enforceAccess,
  type PortAccess,
  portRefusal,
  RefusalLog,
  reviewAccess,
} from '@lockstep/listener';
import { backgroundSink, type Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { addressesOf, isLoopback, isWildcard, parseAddress } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import type { Registration } from './registration.ts';
import { usedProtocols } from './used-protocols.ts';

/** A busy member compares its logins and ACLs this often, and not after each transaction. */
const REVIEW_MS = 50;

export interface AccessSettings {
  readonly adapters: readonly Registration[];
  readonly settings: Settings;
  readonly zoo?: ZooCfg | undefined;
  readonly namesAdministrators: boolean;
  /** The ports that only a default has opened. */
  readonly unnamedPorts: readonly string[];
}

/** Without `state`, it has only what the settings say. */
export function clusterAccessOf(
  { adapters, settings, zoo, namesAdministrators }: AccessSettings,
  state?: StateView,
): ClusterAccess {
  const auth = state === undefined ? 'unset' : tenantsOf(state).settings.auth;
  const isForAll = auth === 'unset' ? settings['initial-auth'] === 'true' : auth === 'enabled';
  const [logins, guests, acls]: [string[], string[], string[]] = [[], [], []];
  for (const one of adapters) {
    const { name } = one.adapter;
    if (isForAll || one.requiresAuthentication?.(settings, state, zoo)) logins.push(name);
    if (!isForAll && state !== undefined && one.admitsGuests?.(settings, state)) guests.push(name);
    if (state !== undefined && one.hasAcls?.(state, zoo)) acls.push(name);
  }
  const requiresCertificates = settings['trusted-ca-file'] !== '';
  return { namesAdministrators, requiresCertificates, logins, guests, acls };
}

const hostsOf = (listen: string): string[] =>
  addressesOf(listen).flatMap((one) => (isWildcard(one) ? '*' : (parseAddress(one)?.host ?? [])));

/** The open ports that serve data, but not the admin port, which judges each request. */
export function portAccessOf({ adapters, settings, unnamedPorts }: AccessSettings): PortAccess[] {
  const clients = adapters.flatMap((one) =>
    one
      .ports(settings)
      .filter(({ listen, servesNoData }) => !servesNoData && addressesOf(listen).length > 0)
      .map(({ name, listen }) => ({
        name,
        hosts: name.replace(/-tls$/, '') === one.adapter.name ? hostsOf(listen) : [],
        protocol: one.adapter.name,
        remoteNeeds: one.remoteNeeds?.(settings),
      })),
  );
  const isPeerOpen = settings['peer-cert-file'] === '' && unnamedPorts.includes('peer');
  const peer = isPeerOpen ? [{ name: 'peer', protocol: 'peer' }] : [];
  return [...clients, ...peer].map((port) => ({
    ...port,
    isNamed: !unnamedPorts.includes(port.name),
  }));
}

function couldJoinFrom(given: AccessSettings, cluster: ClusterAccess, address: string): boolean {
  const isLocal = isLoopback(address);
  if (!isLocal && addressesOf(given.settings['listen-peer']).every(isLoopback)) return false;
  const port = portAccessOf(given).find(({ name }) => name === 'peer');
  const caller = { isLocal, isNamedAdministrator: false, hasCertificate: false };
  return port === undefined || portRefusal(cluster, port, caller) === undefined;
}

/** Call it before any port opens. `replica` returns undefined until the member's data is loaded. */
export function startAccessPolicy(
  given: AccessSettings,
  replica: () => Replica | undefined,
  warn: (text: string) => void,
): () => ClusterAccess {
  const refusals = new RefusalLog(warn, () => performance.now());
  const cluster = (): ClusterAccess => clusterAccessOf(given, replica()?.state);
  const protocols = given.adapters.map(({ adapter }) => adapter);
  enforceAccess({
    cluster,
    isInformed: () => replica() !== undefined && replica()!.joined,
    ports: new Map(portAccessOf(given).map((port) => [`--listen-${port.name}`, port])),
    members: {
      // Clients are served only once the data is loaded.
      usedProtocols: () => usedProtocols(replica()!.state, protocols),
      needCertificate: given.settings['peer-cert-file'] !== '',
      couldJoinFrom: (address) => couldJoinFrom(given, cluster(), address),
    },
    onRefusal: (text) => refusals.add(text),
  });
  return cluster;
}

/** Judges the open connections again when a transaction or a snapshot changes a login or an ACL. */
export function followAccess(replica: Replica, cluster: () => ClusterAccess): void {
  let seen = '';
  let isDue = false;
  const compare = (): void => {
    isDue = false;
    const now = JSON.stringify(cluster());
    if (now !== seen) void reviewAccess();
    seen = now;
  };
  const changed = (): void => {
    if (!isDue) setTimeout(compare, REVIEW_MS).unref();
    isDue = true;
  };
  replica.subscribe(backgroundSink({ transaction: changed, skipped: changed }));
  // The peer port was open while the data loaded.
  compare();
}
