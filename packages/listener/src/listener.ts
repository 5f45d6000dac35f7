import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { invariant, LockstepError } from '@lockstep/model';
import { limitClients, type WhenFull } from './client-files.ts';
import type { Credentials } from './credentials.ts';
import { admit } from './enforcement.ts';
import { pauseFirmly } from './firm-pause.ts';
import { acceptFor, expectedHostsOf, reportTakenAddress } from './further-addresses.ts';
import type { OnHandshake } from './handshakes.ts';
import { probeEarly } from './keep-alive.ts';
import { hasReadHooks, listenNow } from './node-internals.ts';
import { secure, tlsOptions } from './secure-server.ts';
import { removeStaleSocket, SOCKET_PATH_BYTES_MAX, socketPathOf } from './socket-file.ts';
import type { StartGate } from './start-gate.ts';
import { trustUnixServer } from './trust.ts';

export interface ListenOptions {
  /** `host:port` (port 0 picks a free one) or, without credentials, `unix://PATH`. */
  readonly address: string;
  /** The flag that sets the address, for errors. */
  readonly flag: string;
  /** Omit for plain TCP. */
  readonly credentials?: Credentials | undefined;
  /** Application protocols that a TLS client may choose from, the preferred one first. */
  readonly protocols?: readonly string[];
  readonly onHandshake?: OnHandshake;
  readonly whenFull?: WhenFull;
  /** Gives the reason to a client that the access rules refuse. By default it is only closed. */
  readonly onRefused?: (socket: Socket, reason: string) => void;
  /**
   * The port refuses connections until the gate opens. This does not apply to port 0, which would
   * lose its number meanwhile, or to a Unix socket.
   */
  readonly startGate?: StartGate | undefined;
  /** Addresses that other servers will bind. A host name leaves them free. */
  readonly reserved?: readonly string[] | undefined;
}

/** The TLS port of an adapter that also has a plain port. */
export interface SecureAddress {
  /** `host:port`; port 0 takes a free one. */
  readonly address: string;
  readonly credentials: Credentials;
}

export interface Listener {
  /** 0 for a Unix socket. */
  readonly port: number;
  /** The requested address, with the port that was actually bound. */
  readonly address: string;
  /**
   * Stops accepting connections. Calls `done` when the last one has closed. `destroy` closes them
   * at once, also those in a TLS handshake and those that wait for the client to close its half.
   */
  close(done: () => void, connections?: 'destroy'): void;
}

/** Listens for clients, over TLS if configured. Fails with ADDRESS_IN_USE or INVALID_OPTION. */
export function listen(
  options: ListenOptions,
  onSocket: (socket: Socket) => void,
  done: (error: LockstepError | undefined, listener?: Listener) => void,
): void {
  // Warn now, and not at the first connection.
  hasReadHooks();
  const server = createSocketServer(options, (socket) => {
    pauseFirmly(socket);
    const refusal = admit(socket, options.flag);
    if (refusal === undefined) onSocket(socket);
    else if (options.onRefused) options.onRefused(socket, refusal);
    else socket.destroy();
  });
  probeEarly(server);
  limitClients(server, options.flag.replace(/^--listen-/, ''), options.whenFull);
  bind(server, options, done);
}

/**
 * Size of the accept queue (Node.js's default is 511). When a member fails, all its clients
 * reconnect at once. Those that do not fit retry after seconds, and their sessions may expire.
 * Linux caps the value at `net.core.somaxconn`, 4096 by default.
 */
const BACKLOG = 4096;

const acceptObservers = new Set<() => void>();

/** Reports each connection that a bound server of this process accepts, before any handshake. */
export function observeAccepts(observer: () => void): void {
  acceptObservers.add(observer);
}

interface BindOptions extends Pick<ListenOptions, 'address' | 'flag' | 'startGate' | 'reserved'> {
  /** More `host:port` addresses for the same server. The start gate does not apply to them. */
  readonly others?: readonly string[] | undefined;
}

/** Binds a server to its addresses. Fails as `listen` does; later errors are the caller's. */
export function bind(
  server: Server,
  options: BindOptions,
  done: (error: LockstepError | undefined, listener?: Listener) => void,
): void {
  const { address, flag, startGate, others = [], reserved = [] } = options;
  const further: Server[] = [];
  const listed = [address, ...others, ...reserved];
  /** These are optional: a machine may lack one IP version. */
  const openRestOfName = (
    named: string,
    hosts: readonly string[],
    { address: bound, port }: AddressInfo,
  ): void => {
    for (const host of hosts) {
      if (host === bound || listed.some((one) => covers(one, host, port))) continue;
      const failed = ({ code }: NodeJS.ErrnoException): void => {
        if (code === 'EADDRINUSE') reportTakenAddress(flag, named, host);
      };
      further.push(acceptFor(server, { host, port, backlog: BACKLOG }, failed));
    }
  };
  const openOthers = ([next, ...rest]: readonly string[], listener: Listener): void => {
    if (next === undefined) {
      done(undefined, listener);
      return;
    }
    const failed = (error: Error): void =>
      listener.close(() => done(explain(error, next, flag)), 'destroy');
    const endpoint = endpointOf(next);
    if (!('host' in endpoint)) {
      failed(new Error('use HOST:PORT'));
      return;
    }
    expectedHostsOf(endpoint.host, (hosts) => {
      const one = acceptFor(server, { ...endpoint, backlog: BACKLOG }, failed, () => {
        openRestOfName(next, hosts, one.address() as AddressInfo);
        openOthers(rest, listener);
      });
      further.push(one);
    });
  };
  const endpoint = endpointOf(address);
  const start = (hosts: readonly string[]): void => {
    const opened = (): void => {
      if (server.listening) openRestOfName(address, hosts, server.address() as AddressInfo);
    };
    bindFirst(server, { address, flag, startGate }, opened, (error, first) => {
      if (first === undefined) {
        done(error);
        return;
      }
      openOthers(others, {
        ...first,
        close(...how) {
          for (const one of further) one.close();
          first.close(...how);
        },
      });
    });
  };
  if ('host' in endpoint) expectedHostsOf(endpoint.host, start);
  else start([]);
}

function covers(address: string, host: string, port: number): boolean {
  const endpoint = endpointOf(address);
  if (!('host' in endpoint) || endpoint.port !== port) return false;
  return [host, '::', host.includes(':') ? '::' : '0.0.0.0'].includes(endpoint.host);
}

const explain = (error: NodeJS.ErrnoException, address: string, flag: string): LockstepError =>
  error.code === 'EADDRINUSE'
    ? new LockstepError('ADDRESS_IN_USE', address, flag)
    : new LockstepError('INVALID_OPTION', flag, address, error.message);

/** Calls `opened` when the server accepts clients, which a start gate may delay beyond `done`. */
function bindFirst(
  server: Server,
  { address, flag, startGate }: Pick<ListenOptions, 'address' | 'flag' | 'startGate'>,
  opened: () => void,
  done: (error: LockstepError | undefined, listener?: Listener) => void,
): void {
  const explained = (error: Error): LockstepError => explain(error, address, flag);
  const failed = (error: NodeJS.ErrnoException): void => done(explained(error));
  const endpoint = endpointOf(address);
  if (endpoint instanceof Error) {
    failed(endpoint);
    return;
  }
  if ('path' in endpoint) trustUnixServer(server);
  const sockets = new Set<Socket>();
  function forget(this: Socket): void {
    sockets.delete(this);
  }
  server.on('connection', (socket) => {
    sockets.add(socket.on('close', forget));
    for (const observer of acceptObservers) observer();
  });
  const fallBack = (error: NodeJS.ErrnoException): void => {
    // `::` means every address of both IP versions, also if the kernel has no IPv6.
    if (error.code === 'EAFNOSUPPORT' && 'host' in endpoint && endpoint.host === '::') {
      server.once('error', failed).listen({ ...endpoint, host: '0.0.0.0', backlog: BACKLOG });
    } else failed(error);
  };
  const start = (): void => {
    server.once('error', fallBack);
    server.listen({ ...endpoint, backlog: BACKLOG }, () => {
      server.off('error', fallBack).off('error', failed);
      const bound = server.address();
      const port = typeof bound === 'object' && bound !== null ? bound.port : 0;
      const isGated = startGate?.isOpen === false && 'port' in endpoint && endpoint.port !== 0;
      const stayClosed = isGated ? listenWhenOpen(server, startGate, explained) : undefined;
      if (isGated) server.once('listening', opened);
      else if ('port' in endpoint) opened();
      done(undefined, {
        port,
        address: 'path' in endpoint ? address : address.replace(/[^:]*$/, String(port)),
        close(closed, connections) {
          stayClosed?.();
          server.close(() => closed());
          if (connections === 'destroy') for (const socket of sockets) socket.destroy();
        },
      });
    });
  };
  if ('path' in endpoint) removeStaleSocket(endpoint.path, start);
  else start();
}

/**
 * Closes a bound server until the gate opens, because only a refused connection makes every client
 * and load balancer try another member. The first bind has reported a bad address. If another
 * process takes the address meanwhile, the error is thrown. Returns a function that cancels.
 */
function listenWhenOpen(
  server: Server,
  gate: StartGate,
  explained: (error: Error) => Error,
): () => void {
  const bound = server.address() as AddressInfo;
  const failed = (error: Error): never => {
    throw explained(error);
  };
  let cancel: (() => void) | undefined;
  let isCancelled = false;
  const listenAgain = (): void => {
    server.once('error', failed).once('listening', () => server.off('error', failed));
    listenNow(server, bound, BACKLOG);
  };
  server.close(() => {
    if (!isCancelled) cancel = gate.whenOpen(listenAgain);
  });
  return () => {
    isCancelled = true;
    cancel?.();
  };
}

/** Parses an address into options for `server.listen`, or returns the error. */
export function endpointOf(
  address: string,
): { path: string } | { host: string; port: number } | Error {
  const path = socketPathOf(address);
  if (path !== undefined) {
    if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return { path };
    return new Error(`the path of a socket has at most ${SOCKET_PATH_BYTES_MAX} bytes`);
  }
  const split = address.lastIndexOf(':');
  const host = address.slice(0, split).replace(/^\[|\]$/g, '');
  const port = Number(address.slice(split + 1));
  const isValid = split > 0 && Number.isInteger(port) && port >= 0 && port <= 65_535;
  return isValid ? { host, port } : new Error('use HOST:PORT');
}

/** Binds all addresses or none. The listener reports the first address and port. */
export function listenAll(
  [first, ...others]: readonly (ListenOptions & { onSocket(socket: Socket): void })[],
  done: (error: LockstepError | undefined, listener?: Listener) => void,
): void {
  invariant(first !== undefined, 'a port has an address');
  const reserved = first.reserved ?? [first, ...others].map(({ address }) => address);
  listen({ ...first, reserved }, first.onSocket, (error, listener) => {
    if (listener === undefined || others.length === 0) {
      done(error, listener);
      return;
    }
    const remaining = others.map((one) => ({ ...one, reserved }));
    listenAll(remaining, (failure, rest) => {
      if (rest === undefined) listener.close(() => done(failure));
      else done(undefined, { ...listener, close: (...how) => closeBoth(listener, rest, ...how) });
    });
  });
}

function closeBoth(
  one: Listener,
  other: Listener,
  done: () => void,
  connections?: 'destroy',
): void {
  let open = 2;
  const closed = (): void => {
    open -= 1;
    if (open === 0) done();
  };
  one.close(closed, connections);
  other.close(closed, connections);
}

const CONNECTION = { noDelay: true };

function createSocketServer(
  { credentials, protocols = [], onHandshake }: ListenOptions,
  onSocket: (socket: Socket) => void,
): Server {
  if (credentials === undefined) return createServer(CONNECTION, onSocket);
  const choice = protocols.length > 0 ? { ALPNProtocols: [...protocols] } : {};
  const options = { ...CONNECTION, ...tlsOptions(credentials), ...choice };
  return secure(createTlsServer(options, onSocket), credentials, { onHandshake });
}
