// etcd's ways to find the initial members. They matter only for an empty data directory.
import { lookup, resolveSrv } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { DISCOVERY_SERVICE_NAMES } from '../settings/etcd-flags.ts';
import { type Address, formatAddress, parseAddress } from '../settings/option-value.ts';
import { searchedNames } from '../settings/search-list.ts';
import { ownPeerListener, type Settings } from '../settings/settings.ts';
import type { ServeSettings } from '../settings/sources.ts';
import { discoveredList } from './initial-cluster.ts';

const FLAG = '--discovery-srv';
const NO_RECORDS = ['ENOTFOUND', 'ENODATA'];

const hasMember = (settings: Settings): boolean =>
  existsSync(join(settings['data-dir'], 'identity.json'));

/** Throws INVALID_OPTION if a new member would need one of etcd's discovery services. */
export function refuseDiscoveryService({ settings, origins }: ServeSettings): void {
  const origin = DISCOVERY_SERVICE_NAMES.map((name) => origins.get(name)).find(Boolean);
  if (origin === undefined || hasMember(settings)) return;
  const why = `it is not supported; name the members with --initial-cluster or ${FLAG}`;
  throw new LockstepError('INVALID_OPTION', origin, 'a discovery service', why);
}

/** Gives a new member the list of members in the DNS. Rejects with INVALID_OPTION. */
export async function withDiscovery(read: ServeSettings): Promise<ServeSettings> {
  refuseDiscoveryService(read);
  const { settings, origins } = read;
  const domain = settings['discovery-srv'].trim();
  if (domain === '' || hasMember(settings)) return read;
  const refusal = (why: string): Error =>
    new LockstepError('INVALID_OPTION', origins.get('discovery-srv') ?? FLAG, `'${domain}'`, why);
  if (settings['initial-cluster'] !== '') {
    throw refusal(`${origins.get('initial-cluster')} is set too; give only one of them`);
  }
  const found = await findPeers(settings, domain).catch((error: Error) => {
    throw refusal(error.message);
  });
  const discovered = {
    'initial-cluster': discoveredList(found.peers.map(formatAddress)),
    'advertise-peer': formatAddress(found.own),
  };
  return { ...read, settings: { ...settings, ...discovered } };
}

async function findPeers(
  settings: Settings,
  domain: string,
): Promise<{ peers: Address[]; own: Address }> {
  const suffix = settings['discovery-srv-name'] && `-${settings['discovery-srv-name']}`;
  const services = ['etcd-server', 'etcd-server-ssl'].map((one) => `_${one}${suffix}._tcp.`);
  const usesTls = settings['peer-cert-file'] !== '';
  const [service, otherService] = (usesTls ? services.reverse() : services) as [string, string];
  const { name, otherName, peers, others } = await search(service, otherService, domain);
  const listed = peers.map(formatAddress);
  const stray = others.map(formatAddress).find((one) => !listed.includes(one));
  if (stray !== undefined) {
    const mine = usesTls ? 'has' : 'has no';
    throw new Error(
      `${otherName} lists ${stray}, but this member ${mine} --peer-cert-file; all members use ` +
        'TLS between them, or none',
    );
  }
  const advertised = parseAddress(settings['advertise-peer'] || ownPeerListener(settings))!;
  const own = await ownAmong(peers, advertised);
  if (own.length === 1) return { peers, own: own[0]! };
  throw new Error(
    `${name} lists ${listed.join(', ')}; exactly one of them must resolve to this member's ` +
      `${formatAddress(advertised)}; correct the records or --advertise-peer`,
  );
}

interface Records {
  readonly name: string;
  readonly peers: Address[];
  /** The service with TLS if this member has none, and the reverse. */
  readonly otherName: string;
  readonly others: Address[];
}

/** From the first domain that has records. As in etcd, one that fails does not end the search. */
async function search(service: string, otherService: string, domain: string): Promise<Records> {
  const names = searchedNames(service + domain);
  let failure: unknown;
  for (const name of names) {
    const otherName = otherService + name.slice(service.length);
    try {
      const [peers, others] = await Promise.all([targetsOf(name), targetsOf(otherName)]);
      if (peers.length + others.length > 0) return { name, peers, otherName, others };
    } catch (error) {
      failure ??= error;
    }
  }
  const searched = names.length > 1 ? ` (looked up: ${names.join(', ')})` : '';
  throw failure ?? new Error(`${service}${domain} has no SRV records${searched}`);
}

/** Throws if the lookup fails: a partial list would bootstrap another cluster. */
async function targetsOf(name: string): Promise<Address[]> {
  const records = await resolveSrv(name).catch((error: NodeJS.ErrnoException) => {
    if (NO_RECORDS.includes(error.code ?? '')) return [];
    throw new Error(`the lookup of ${name} failed (${error.code}); check the DNS server`);
  });
  // The target "." means that there is no such service.
  return records
    .map(({ name: target, port }) => ({ host: target.replace(/\.$/, '').toLowerCase(), port }))
    .filter(({ host }) => host !== '');
}

/** As in etcd, a record is this member's if it has the same port and IP address. */
async function ownAmong(peers: readonly Address[], advertised: Address): Promise<Address[]> {
  const candidates = peers.filter(({ port }) => port === advertised.port);
  const named = candidates.filter(({ host }) => host === advertised.host.toLowerCase());
  if (named.length > 0) return named;
  const [own = [], ...theirs] = await Promise.all([advertised, ...candidates].map(ipsOf));
  return candidates.filter((_, i) => theirs[i]!.some((ip) => own.includes(ip)));
}

/** Another member's name may not resolve until that member starts. */
const ipsOf = ({ host }: Address): Promise<string[]> =>
  lookup(host, { all: true }).then(
    (found) => found.map(({ address }) => address),
    () => [],
  );
