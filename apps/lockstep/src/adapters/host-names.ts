// A port on loopback is meant for this machine's programs. But a web page in its browser can reach
// it by DNS rebinding, under the page's own name. Ports on other addresses accept any name by
// default, because load balancers and containers use names that a member cannot know.
import { lookup } from 'node:dns/promises';
import type { ZookeeperServerOptions } from '@lockstep/adapter-zookeeper';
import {
  addressesOf,
  formatAddress,
  isLoopback,
  parseAddress,
  parseList,
} from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';

type AdminAddresses = NonNullable<ZookeeperServerOptions['adminAddresses']>;

/** Docker Desktop forwards this name to the host's loopback. */
const DOCKER_HOST = 'host.docker.internal';

/** The names that a plain HTTP port accepts, besides IP addresses and `localhost`. */
export function allowedHostsOf(settings: Settings): readonly string[] {
  const listed = parseList(settings['host-whitelist']);
  return listed.length > 0 ? listed : ['*'];
}

/** The same for a port that listens at `host`, if that is on loopback. */
async function loopbackHostsOf(host: string, settings: Settings): Promise<string[] | undefined> {
  // The listener reports a name that does not resolve.
  const found = await lookup(host, { all: true }).catch(() => []);
  const places = found.map(({ address }) => formatAddress({ host: address, port: 1 }));
  if (places.length === 0 || !places.every(isLoopback)) return undefined;
  return [host, DOCKER_HOST, ...parseList(settings['host-whitelist'])];
}

const hostsIn = (addresses: string): string[] =>
  addressesOf(addresses).flatMap((address) => parseAddress(address)?.host ?? []);

export async function consulHostsOf(settings: Settings): Promise<readonly string[]> {
  const [host] = hostsIn(settings['listen-consul']);
  const isOpen = host !== undefined && settings['consul-token-file'] === '';
  const own = isOpen && (await loopbackHostsOf(host, settings));
  return own ? [...own, ...hostsIn(settings['advertise-consul'])] : allowedHostsOf(settings);
}

/** Gives AdminServer's loopback addresses their names. */
export const withHosts = (addresses: AdminAddresses, settings: Settings): Promise<AdminAddresses> =>
  Promise.all(
    addresses.map(async (one) => ({ ...one, hosts: await loopbackHostsOf(one.host, settings) })),
  );
