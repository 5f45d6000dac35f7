// The `server.N=` lines of zoo.cfg, of `reconfig` and of `/zookeeper/config`.

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface ServerLine {
  /** The server's `myid`: any signed 64-bit number. */
  readonly id: bigint;
  readonly peer: HostPort;
  /** Lockstep does not listen on this port, but ZooKeeper's parser requires it. */
  readonly electionPort: number | undefined;
  readonly observer: boolean;
  /** The address after the semicolon. Curator takes its connect string from these. */
  readonly client: HostPort | undefined;
}

/** A server id as Java's `Long.parseLong` reads it. */
export function parseServerId(text: string): bigint | undefined {
  if (!/^[+-]?\d{1,40}$/.test(text)) return undefined;
  const id = BigInt(text);
  return BigInt.asIntN(64, id) === id ? id : undefined;
}

const HOST = String.raw`(?:\[([^\]\s]+)\]|([^[:\s]*))`;
const PORT = String.raw`\+?(\d+)`;
const PEER = new RegExp(`^${HOST}:${PORT}(?::${PORT})?(?::\\s*(observer|participant))?:*$`, 'i');
const CLIENT = new RegExp(`^(?:${HOST}:)?${PORT}:*$`);

/**
 * `host:2888:3888:participant;host:2181`, of which only the host and the first port are required
 * here. Of several addresses separated by `|`, the first is used. Undefined when malformed.
 */
export function parseServer(id: bigint, text: string): ServerLine | undefined {
  const [addresses = '', ...rest] = text.replace(/[;\s]+$/, '').split(';');
  const peers = addresses
    .replace(/\|+$/, '')
    .split('|')
    .map((address) => PEER.exec(address.trim()));
  const client = rest.length === 1 ? CLIENT.exec(rest[0]!.trim()) : undefined;
  if (peers.includes(null) || client === null || rest.length > 1) return undefined;
  const [, ipv6, host, port, electionPort] = peers[0]!;
  if ([port, electionPort, client?.[3]].some((one) => Number(one) > 65_535)) return undefined;
  return {
    id,
    peer: hostPort(ipv6 ?? host!, port!),
    electionPort: electionPort === undefined ? undefined : Number(electionPort),
    observer: peers.some((peer) => peer![5]?.toLowerCase() === 'observer'),
    client: client && hostPort(client[1] ?? client[2] ?? '0.0.0.0', client[3]!),
  };
}

/** To Java an empty host is the loopback address. */
const hostPort = (host: string, port: string): HostPort => ({
  host: host || 'localhost',
  port: Number(port),
});

/** A whole line, `server.3=…`; undefined when malformed. */
export function parseServerLine(line: string): ServerLine | undefined {
  const [, key = '', value = ''] = /^server\.([^=\s]+)\s*=(.*)$/.exec(line.trim()) ?? [];
  const id = parseServerId(key);
  return id === undefined ? undefined : parseServer(id, value);
}

export const formatHostPort = ({ host, port }: HostPort): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** ZooKeeper's parser rejects a line without an election port, or with the same port twice. */
export function electionPortOf({ peer, electionPort = peer.port }: ServerLine): number {
  if (electionPort !== peer.port) return electionPort;
  return peer.port === 65_535 ? peer.port - 1 : peer.port + 1;
}

/** The line as ZooKeeper writes it. */
export function formatServerLine(server: ServerLine): string {
  const { id, peer, observer, client } = server;
  const role = observer ? 'observer' : 'participant';
  const line = `server.${id}=${formatHostPort(peer)}:${electionPortOf(server)}:${role}`;
  return client === undefined ? line : `${line};${formatHostPort(client)}`;
}

/** `0.0.0.0` or `::`, which a server listens on but nobody can connect to. */
export const isWildcard = ({ host }: HostPort): boolean => /^[0:.]+$/.test(host);

/** The server id in a member's name: `server.3` is the member `n3`. */
export const serverIdOfName = (name: string): bigint | undefined =>
  name.startsWith('n') ? parseServerId(name.slice(1)) : undefined;
