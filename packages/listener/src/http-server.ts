import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Credentials } from './credentials.ts';
import { KEEP_ALIVE_MS } from './keep-alive.ts';
import { type Admit, secure, tlsOptions } from './secure-server.ts';

export function createHttpServer(
  given: ServerOptions,
  credentials: Credentials | undefined,
  handler: RequestListener,
  admit?: Admit,
): Server {
  const options = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS, ...given };
  if (credentials === undefined) return createServer(options, handler);
  return secure(
    createHttpsServer({ ...options, ...tlsOptions(credentials) }, handler),
    credentials,
    { admit },
  );
}
