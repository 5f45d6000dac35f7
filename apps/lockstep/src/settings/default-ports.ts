// etcd's settings and a zoo.cfg name only that server's ports. Lockstep's other default ports must
// not stop such a start, because the machine may run Redis or a second member.
//
// A port that another process had stays closed at later starts. Otherwise the order of starts after
// a reboot would decide which cluster the clients of port 6379 reach, and each cluster would grant
// them the same lock. An empty file in the data directory, such as `closed-port-redis`, says so.
import { existsSync, writeFileSync } from 'node:fs';
import { createServer, type ListenOptions, type Server } from 'node:net';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { syncName } from '@lockstep/storage';
import { type Address, addressesOf, formatAddress, parseAddress } from './option-value.ts';
import { DEFAULT_CLIENT_PORTS } from './options.ts';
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

/** The ports whose address no setting gives. A list of members names the peer port too. */
export function unnamedPorts({ origins }: ServeSettings): string[] {
  const peer = origins.has('initial-cluster') || origins.has('discovery-srv') ? [] : ['peer'];
  return [...DEFAULT_CLIENT_PORTS, ...peer].filter((name) => !origins.has(`listen-${name}`));
}

const markOf = (settings: Settings, name: PortName): string =>
  join(settings['data-dir'], `closed-port-${name}`);

function closedText(name: PortName, why: string): string {
  const remedy =
    name === 'peer'
      ? 'Set --listen-peer before you add members.'
      : `Set --listen-${name} to an address, or to none.`;
  return `The ${name} port is not opened, because ${why}. ${remedy}`;
}

type IsFree = (address: Address) => Promise<boolean>;
type Warn = (text: string) => void;

/** The client ports that nobody asked for, while the member starts. */
export class DefaultPorts {
  readonly #given: ServeSettings;
  readonly #taken: Set<PortName>;
  readonly #isFree: IsFree;

  constructor(given: ServeSettings, taken: Set<PortName>, isFree: IsFree) {
    this.#given = given;
    this.#taken = taken;
    this.#isFree = isFree;
  }

  get unnamed(): string[] {
    return unnamedPorts(this.#given);
  }

  isTaken(name: string): boolean {
    return this.#taken.has(name as PortName);
  }

  /** Call it with the data directory locked: until then, the member's last run may have them. */
  async rememberTaken(warn: Warn): Promise<void> {
    for (const name of this.#taken) {
      const address = parseAddress(this.#given.settings[`listen-${name}`])!;
      if (!(await this.#isFree(address))) this.#remember(name, warn);
    }
  }

  /** Whether the error is only that one of these ports was taken while the member waited. */
  tolerates(error: unknown, warn: Warn): boolean {
    if (!(error instanceof LockstepError) || error.code !== 'ADDRESS_IN_USE') return false;
    const name = unaskedPorts(this.#given).find((one) => error.hint.endsWith(`--listen-${one}`));
    if (name === undefined) return false;
    warn(closedText(name, error.message));
    this.#taken.add(name);
    this.#remember(name, warn);
    return true;
  }

  #remember(name: PortName, warn: Warn): void {
    const mark = markOf(this.#given.settings, name);
    try {
      writeFileSync(mark, '');
      syncName(mark);
    } catch (error) {
      // A member with a full disk must still start.
      warn(`The next start may open the ${name} port: ${(error as Error).message}`);
    }
  }
}

/** Leaves out each port that nobody asked for, if another setting or process has or had it. */
export async function withoutTakenPorts(
  read: ServeSettings,
  isFree: IsFree,
): Promise<ServeSettings & { readonly defaultPorts: DefaultPorts }> {
  let { settings, warnings } = read;
  const taken = new Set<PortName>();
  const listened = [
    ...LISTENER_FLAGS.flatMap((flag) => addressesOf(settings[flag]).map(parseAddress)),
    ...(read.zoo?.server.adminAddresses ?? []),
  ];
  for (const name of unaskedPorts(read)) {
    const text = settings[`listen-${name}`];
    const address = parseAddress(text)!;
    const hosts = [address.host, 'localhost', '0.0.0.0', '::'];
    const uses = listened.filter((one) => one?.port === address.port && hosts.includes(one.host));
    const wasTaken = existsSync(markOf(settings, name));
    if (uses.length === 1 && !wasTaken) {
      if (await isFree(address)) continue;
      // Peers check the cluster's id, so their port cannot mislead them.
      if (name !== 'peer') taken.add(name);
    }
    // A member always has a peer port, and the advertised address is part of its identity.
    const changed: Partial<Settings> =
      name === 'peer'
        ? { 'listen-peer': formatAddress({ ...address, port: 0 }), 'advertise-peer': text }
        : { [`listen-${name}`]: 'none' };
    settings = { ...settings, ...changed };
    const why = wasTaken ? `another process had ${text} at an earlier start` : `${text} is in use`;
    warnings = [...warnings, closedText(name, why)];
  }
  return { ...read, settings, warnings, defaultPorts: new DefaultPorts(read, taken, isFree) };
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
