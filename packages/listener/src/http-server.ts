import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Credentials } from './credentials.ts';
import { type Admit, secure, tlsOptions } from './secure-server.ts';

export function createHttpServer(
  options: ServerOptions,
  credentials: Credentials | undefined,
  handler: RequestListener,
  admit?: Admit,
): Server {
  if (credentials === undefined) return createServer(options, handler);
  return secure(
    createHttpsServer({ ...options, ...tlsOptions(credentials) }, handler),
    credentials,
    { admit },
  );
}
