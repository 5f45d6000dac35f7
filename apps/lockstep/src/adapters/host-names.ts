// A port on loopback is meant for this machine's programs. But a web page in its browser can reach it
// by DNS rebinding, under the page's own name. Ports on other addresses accept any name by default,
// because load balancers and containers use names that a member cannot know.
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

export function allowedHostsOf(settings: Settings): readonly string[] {
  const listed = parseList(settings['host-whitelist']);
  return listed.length > 0 ? listed : ['*'];
}

/** Undefined if the Consul port is not on loopback, or a setting protects it. */
export function consulLocalNamesOf(settings: Settings): readonly string[] | undefined {
  const isProtected = settings['consul-token-file'] !== '' || settings['host-whitelist'] !== '';
  if (isProtected || !isLoopback(settings['listen-consul'])) return undefined;
  const advertised = addressesOf(settings['advertise-consul']);
  return [DOCKER_HOST, ...advertised.flatMap((address) => parseAddress(address)?.host ?? [])];
}

/** Gives AdminServer's loopback addresses their names. */
export function withLocalNames(addresses: AdminAddresses, settings: Settings): AdminAddresses {
  const listed = parseList(settings['host-whitelist']);
  if (listed.includes('*')) return addresses;
  const localNames = [DOCKER_HOST, ...listed];
  return addresses.map((one) => (isLoopback(formatAddress(one)) ? { ...one, localNames } : one));
}
