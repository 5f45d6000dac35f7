import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Credentials } from './credentials.ts';
import { KEEP_ALIVE_MS, probeEarly } from './keep-alive.ts';
import { type Admit, secure, tlsOptions } from './secure-server.ts';

/**
 * Go's servers limit only the bytes of a request's headers. Node.js also limits their number, by
 * default to 1,000: version 26 refuses a request with more, and older ones ignore the rest.
 */
export const HTTP_HEADERS_MAX = 4096;

export function createHttpServer(
  given: ServerOptions,
  credentials: Credentials | undefined,
  handler: RequestListener,
  admit?: Admit,
): Server {
  const options = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS, ...given };
  const server =
    credentials === undefined
      ? createServer(options, handler)
      : secure(
          createHttpsServer({ ...options, ...tlsOptions(credentials) }, handler),
          credentials,
          { admit },
        );
  server.maxHeadersCount = HTTP_HEADERS_MAX;
  if (options.keepAlive && given.keepAliveInitialDelay === undefined) probeEarly(server);
  return server;
}
