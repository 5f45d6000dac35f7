// All that the listeners take from Node.js beyond its documented API. Each function says why no
// public API will do. A later Node.js may drop any of these parts, so each is checked when a port
// opens. If the port can serve without the part, a warning says what is lost. Otherwise it fails.
import { type AddressInfo, type Server, Socket } from 'node:net';
import type { SecureContext, Server as TlsServer } from 'node:tls';

const lacks = (part: string, consequence: string): string =>
  `Node.js ${process.version} lacks ${part}, so ${consequence}. ` +
  'Use the Node.js version that docs/install.md advises, or upgrade Lockstep.';

const warned = new Set<string>();

function warnOnce(text: string): void {
  if (!warned.has(text)) process.emitWarning(text);
  warned.add(text);
}

type Accepting = Server & {
  _handle?: { onconnection?(status: number, client?: { close(): void }): void } | null;
};

/**
 * Makes `to` accept the connections of the listening server `from`, as Node's cluster module does.
 * The public `emit('connection')` would bypass the socket options and the connection limit of `to`.
 */
export function redirectConnections(from: Accepting, to: Accepting): Error | undefined {
  if (typeof from._handle?.onconnection !== 'function') {
    const text = lacks('_handle.onconnection', 'a port can have only one address');
    warnOnce(text);
    return new Error(text);
  }
  from._handle.onconnection = (status, client) => {
    if (to._handle?.onconnection === undefined) client?.close();
    else to._handle.onconnection(status, client);
  };
  return undefined;
}

type Listening = Server & {
  _listen2?(host: string, port: number, ipVersion: 4 | 6, backlog: number): void;
};

/**
 * Listens before it returns. The public `listen` binds in a later tick, so a health check could
 * pass first, and the client that it sends be refused.
 */
export function listenNow(server: Listening, at: AddressInfo, backlog: number): void {
  if (typeof server._listen2 === 'function') {
    server._listen2(at.address, at.port, at.family === 'IPv6' ? 6 : 4, backlog);
    return;
  }
  warnOnce(lacks('_listen2', 'a port may open just after the first health check passes'));
  server.listen({ host: at.address, port: at.port, backlog });
}

/** A Node.js server ignores `allowPartialTrustChain`, and does not accept a prepared context. */
export function trustIntermediates(server: TlsServer & { _sharedCreds?: SecureContext }): void {
  const context = server._sharedCreds?.context;
  if (typeof context?.setAllowPartialTrustChain === 'function') context.setAllowPartialTrustChain();
  else warnOnce(lacks('setAllowPartialTrustChain', 'a trusted CA file must include its root CA'));
}

/**
 * The listener with which Node.js starts a connection's TLS handshake or HTTP parser. No public API
 * delays or repeats that step. Other listeners for `connection` must have been prepended.
 */
export function connectionStarterOf(server: Server): (this: Server, socket: unknown) => void {
  const starter = server.listeners('connection').at(-1);
  if (starter !== undefined) return starter as () => void;
  throw new Error(lacks("a server's own 'connection' listener", 'TLS and HTTP cannot be served'));
}

/** The two calls between a socket and its stream. */
export interface ReadHooks {
  /** The socket has read a chunk. It stops reading if this returns false. */
  push(this: Socket, chunk: Buffer | null, encoding?: BufferEncoding): boolean;
  /** The stream wants more, so the socket reads again. */
  read(this: Socket, size: number): void;
}

export const NODE_READ_HOOKS: ReadHooks = {
  push: Socket.prototype.push,
  read: Socket.prototype._read,
};

/** Whether `replaceReadHooks` can work. */
export function hasReadHooks(): boolean {
  if (Object.hasOwn(Socket.prototype, '_read')) return true;
  warnOnce(lacks("a socket's _read", 'paused connections use more memory'));
  return false;
}

/** The public `pause` lets a socket read on, and a server's sockets have no `onread` option. */
export function replaceReadHooks(socket: Socket, { push, read }: ReadHooks): void {
  socket.push = push;
  socket._read = read;
}
