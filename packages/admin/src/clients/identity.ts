import { isIPv6, SocketAddress } from 'node:net';
import type { ByteString } from '@lockstep/model';
import { unmappedIp } from '@lockstep/model';
import { type Client, keyText, memberName, type Replica } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';

const TEXT_BYTES_MAX = 100;

const textOf = (bytes: ByteString): string =>
  keyText(bytes.slice(0, TEXT_BYTES_MAX)) + (bytes.length > TEXT_BYTES_MAX ? '…' : '');

/** One spelling for each IP address. A dual-stack socket reports IPv4 clients as IPv6. */
export function canonicalHost(host: string): string {
  if (!isIPv6(host) || host.includes('%')) return host;
  const { address } = new SocketAddress({ address: host, family: 'ipv6' });
  return unmappedIp(address);
}

/** With the incarnation, an id from before a restart cannot name another client. */
export const idOf = ({ member, incarnation }: Replica, client: Client): string =>
  `${member}-${incarnation}-${client.id}`;

export function identityOf(replica: Replica, client: Client): ClientIdentity {
  const { connection, tenant, secretId } = client;
  const { protocol, port } = connection;
  const { user, name, library } = connection.describe();
  return {
    ...(!client.hasEnded && { id: idOf(replica, client) }),
    member: memberName(replica.state, replica.member),
    protocol,
    host: canonicalHost(connection.host),
    ...(port && { port }),
    ...(tenant !== undefined && { tenant }),
    ...(secretId !== undefined && { secretId }),
    ...(user && { user: textOf(user) }),
    ...(name && { name: textOf(name) }),
    ...(library && { library: textOf(library) }),
  };
}

export function addressOf({ host, port }: ClientIdentity): string {
  if (port === undefined) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** What a search for a client looks at. */
export const textsOf = (client: ClientIdentity): (string | undefined)[] => [
  addressOf(client),
  client.tenant,
  client.user,
  client.name,
  client.library,
];
