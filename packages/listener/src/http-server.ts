import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Credentials } from './credentials.ts';
import { probeEarly } from './keep-alive.ts';
import { type Admit, secure, tlsOptions } from './secure-server.ts';

/**
 * Go's servers limit only the bytes of a request's headers. Node.js also limits their number, by
 * default to 1,000, and refuses a request with more.
 */
export const HTTP_HEADERS_MAX = 4096;

/** Java's HTTP client and `curl --http2` offer an upgrade to h2c, which is to be ignored. */
export const isWebSocket = ({ method, headers }: IncomingMessage): boolean =>
  method === 'GET' && headers.upgrade?.toLowerCase() === 'websocket';

export function createHttpServer(
  options: ServerOptions,
  credentials: Credentials | undefined,
  handler: RequestListener,
  admit?: Admit,
): Server {
  const server =
    credentials === undefined
      ? createServer(options, handler)
      : secure(
          createHttpsServer({ ...options, ...tlsOptions(credentials) }, handler),
          credentials,
          { admit },
        );
  server.maxHeadersCount = HTTP_HEADERS_MAX;
  probeEarly(server);
  return server;
}
