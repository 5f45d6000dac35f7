// A Node.js server binds one address. The addresses here pass their connections to such a server.
import { lookup } from 'node:dns';
import { createServer, isIP, type Server } from 'node:net';
import { redirectConnections } from './node-internals.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/**
 * Listens at another address for `server`. Its options and connection limit apply, which they would
 * not to a socket that another server had accepted.
 */
export function acceptFor(
  server: Server,
  endpoint: Endpoint & { readonly backlog: number },
  failed: (error: NodeJS.ErrnoException) => void,
  listening: () => void = () => {},
): Server {
  const further = createServer();
  return further.on('error', failed).listen(endpoint, () => {
    const error = redirectConnections(further, server);
    if (error === undefined) listening();
    else further.close(() => failed(error));
  });
}

/**
 * Node.js binds a name's first address, often IPv6, where etcd and ZooKeeper bind its IPv4 address.
 * Finds the addresses that a name should serve as well: that one, and IPv6 loopback.
 */
export function expectedHostsOf(host: string, done: (hosts: readonly string[]) => void): void {
  if (isIP(host) !== 0) {
    done([]);
    return;
  }
  // The bind reports a name that cannot be resolved.
  lookup(host, { all: true }, (error, found) => {
    const hosts = error ? [] : found.map(({ address }) => address);
    const ipv4 = hosts.find((one) => isIP(one) === 4);
    done(hosts.filter((one) => one === ipv4 || one === '::1'));
  });
}

let onTaken: ((text: string) => void) | undefined;

/** Receives a warning for each address of a name that another process has. */
export function observeTakenAddresses(observer: (text: string) => void): void {
  onTaken = observer;
}

export function reportTakenAddress(flag: string, address: string, host: string): void {
  onTaken?.(
    `${flag} ${address}: another process has this port at ${host}. ` +
      'Clients that use the name may reach that process instead of this member.',
  );
}
