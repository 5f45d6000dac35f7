// In etcd and ZooKeeper, 0.0.0.0 means every address of both IP versions, because Go and Java open
// an IPv6 socket for it. In Lockstep's own settings it means IPv4 only.
import { createServer } from 'node:net';
import { addressesOf, parseAddress } from './option-value.ts';
import type { OptionName } from './options.ts';
import type { ServeSettings } from './sources.ts';

const ANY_IPV4 = '0.0.0.0';

const LISTENERS: readonly OptionName[] = [
  'listen-etcd',
  'listen-metrics',
  'listen-peer',
  'listen-zookeeper',
  'listen-zookeeper-tls',
];

/** The origin of a setting ends with its flag, variable or key. */
const ETCD_ORIGIN = /listen[-_](client|peer|metrics)[-_]urls$/i;

/** Whether one IPv6 socket can serve both IP versions. It binds only a loopback address. */
function hasDualStack(): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(false));
    server.listen(0, '::ffff:127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Replaces 0.0.0.0 by `::` in the listeners that etcd's settings or a zoo.cfg name. */
export async function withDualStack(
  read: ServeSettings,
  isAvailable: () => Promise<boolean> = hasDualStack,
): Promise<ServeSettings> {
  const { settings, origins, zoo } = read;
  const widensZoo = zoo !== undefined && !zoo.prefersIpv4;
  const taken = LISTENERS.filter((name) => {
    const origin = origins.get(name);
    if (origin === undefined || !settings[name].includes(ANY_IPV4)) return false;
    return origin === zoo?.origins[name] ? widensZoo : ETCD_ORIGIN.test(origin);
  });
  if ((taken.length === 0 && !widensZoo) || !(await isAvailable())) return read;
  const adminAddresses = (zoo?.server.adminAddresses ?? []).map(({ host, port }) => ({
    host: host === ANY_IPV4 ? '::' : host,
    port,
  }));
  const widened = Object.fromEntries(taken.map((name) => [name, widen(settings[name])]));
  return {
    ...read,
    settings: { ...settings, ...widened },
    zoo: widensZoo ? { ...zoo, server: { ...zoo.server, adminAddresses } } : zoo,
  };
}

/** A port that the list also opens at an IPv6 address is left alone: `::` would collide with it. */
function widen(list: string): string {
  const texts = addressesOf(list);
  const ipv6 = texts.map(parseAddress).filter((one) => one?.host.includes(':'));
  return texts
    .map((text) => {
      const { host, port } = parseAddress(text) ?? {};
      const isFree = !ipv6.some((one) => one?.port === port);
      return host === ANY_IPV4 && isFree ? text.replace(ANY_IPV4, '[::]') : text;
    })
    .join(',');
}
