// etcd's settings and a zoo.cfg name only that server's ports. Lockstep's other default ports must
// not stop such a start, because the machine may run Redis or a second member.
import { createServer, type ListenOptions, type Server } from 'node:net';
import { type Address, addressesOf, formatAddress, parseAddress } from './option-value.ts';
import { LISTENER_FLAGS } from './security.ts';
import type { Settings } from './settings.ts';
import type { ServeSettings } from './sources.ts';

type PortName = 'peer' | 'etcd' | 'zookeeper' | 'redis' | 'admin';

/** Any setting that matches shows that the operator wants the port. */
const ASKED_BY: Readonly<Record<PortName, RegExp>> = {
  peer: /peer|^initial-cluster$/,
  etcd: /etcd|^listen-metrics$/,
  zookeeper: /zookeeper/,
  redis: /redis/,
  admin: /admin|^manual-bootstrap$/,
};

function unaskedPorts({ origins, zoo, usesEtcdSettings }: ServeSettings): PortName[] {
  if (zoo === undefined && !usesEtcdSettings) return [];
  const implied = [...(usesEtcdSettings ? ['peer', 'etcd'] : []), ...(zoo ? ['zookeeper'] : [])];
  const given = [...origins.keys()];
  return (Object.keys(ASKED_BY) as PortName[]).filter(
    (port) => !implied.includes(port) && !given.some((name) => ASKED_BY[port].test(name)),
  );
}

/** Leaves out each port that nobody asked for, if another setting or process has its address. */
export async function withoutTakenPorts(
  read: ServeSettings,
  isFree: (address: Address) => Promise<boolean>,
): Promise<ServeSettings> {
  let { settings, warnings } = read;
  const listened = [
    ...LISTENER_FLAGS.flatMap((flag) => addressesOf(settings[flag]).map(parseAddress)),
    ...(read.zoo?.server.adminAddresses ?? []),
  ];
  for (const name of unaskedPorts(read)) {
    const text = settings[`listen-${name}`];
    const address = parseAddress(text)!;
    const hosts = [address.host, 'localhost', '0.0.0.0', '::'];
    const uses = listened.filter((one) => one?.port === address.port && hosts.includes(one.host));
    if (uses.length === 1 && (await isFree(address))) continue;
    // A member always has a peer port, and the advertised address is part of its identity.
    const changed: Partial<Settings> =
      name === 'peer'
        ? { 'listen-peer': formatAddress({ ...address, port: 0 }), 'advertise-peer': text }
        : { [`listen-${name}`]: 'none' };
    settings = { ...settings, ...changed };
    const remedy =
      name === 'peer'
        ? 'Set --listen-peer before you add members.'
        : `Set --listen-${name} to another address, or to none.`;
    warnings = [
      ...warnings,
      `The ${name} port is not opened, because ${text} is in use. ${remedy}`,
    ];
  }
  return { ...read, settings, warnings };
}

/**
 * Whether this process may count on a port. Members that start together would all find it free,
 * so on Linux the first one also takes a name that lasts as long as its process.
 */
export async function claimPort(address: Address): Promise<boolean> {
  const name = { path: `\0lockstep ${formatAddress(address)}` };
  const claim = process.platform === 'linux' ? await tryListen(name) : 'failed';
  if (claim === 'in use') return false;
  const probe = await tryListen(address);
  const unneeded = probe === 'in use' ? claim : probe;
  if (unneeded !== 'failed') await new Promise((closed) => unneeded.close(closed));
  return probe !== 'in use';
}

function tryListen(options: ListenOptions): Promise<Server | 'in use' | 'failed'> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).unref();
    server.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code === 'EADDRINUSE' ? 'in use' : 'failed'),
    );
    server.listen(options, () => resolve(server));
  });
}
