// etcd's clients replace their endpoints with the URLs in the member list. An empty list leaves
// them with none, so an etcd port on TCP is always published.
import type { Alarm } from '@lockstep/admin/api';
import {
  addressesOf,
  formatAddress,
  isLoopback,
  isWildcard,
  parseAddress,
  parseCluster,
} from '../settings/option-value.ts';
import { ownPeerListener, type Settings } from '../settings/settings.ts';
import { httpPortOf, isRemote, type Port } from './port.ts';

/** A port on all addresses is published with the member's peer host, or else with loopback. */
export function etcdPortOf(settings: Settings): Port {
  const port = httpPortOf(settings, 'etcd');
  const listened = addressesOf(port.listen);
  if (port.published !== undefined || listened.length === 0) return port;
  const wildcard = [...addressesOf(settings['advertise-etcd']), ...listened].find(isWildcard);
  if (wildcard === undefined) return port;
  const address = formatAddress({ host: hostOf(settings), port: parseAddress(wildcard)!.port });
  const scheme = /^https?:\/\//.exec(wildcard)?.[0] ?? '';
  return httpPortOf({ ...settings, 'advertise-etcd': scheme + address }, 'etcd');
}

function hostOf(settings: Settings): string {
  const listed = parseCluster(settings['initial-cluster'])?.get(settings.name);
  const peers = [
    settings['advertise-peer'],
    listed ? formatAddress(listed) : '',
    ownPeerListener(settings),
  ];
  const usable = peers.find((one) => one !== '' && !isWildcard(one) && !isLoopback(one));
  return parseAddress(usable ?? '')?.host ?? '127.0.0.1';
}

/** For a member that other machines can reach, but that sends their clients to loopback. */
export function etcdAddressAlarms(settings: Settings): Alarm[] {
  const { listen, published } = etcdPortOf(settings);
  if (published === undefined || isRemote(published)) return [];
  if (!addressesOf(listen).some(isRemote)) return [];
  const { name: member } = settings;
  const reason =
    `${member} serves etcd clients at ${listen}, but the member list gives ${published}, ` +
    'which other machines cannot use.';
  const remedy =
    'Clients that read the list, such as Patroni, fail there. ' +
    'Set --advertise-etcd to an address that they can reach.';
  const command = 'lockstep member list';
  return [{ id: 'local-address', level: 'warning', member, reason, remedy, command }];
}
