import type { ServerOptions } from 'node:http';
import type { Socket } from 'node:net';
import {
  bind,
  type Credentials,
  createHttpServer,
  limitClients,
  type StartGate,
} from '@lockstep/listener';
import type { OpenAdapter, RequestMeter } from '@lockstep/replica';
import { Access, type AccessOptions } from './session/access.ts';
import { ConsulApi, type ConsulApiOptions } from './session/api.ts';
import { HttpFront } from './session/http.ts';

export interface ConsulOptions extends ConsulApiOptions, AccessOptions {
  /** `host:port`; port 0 takes a free one. */
  readonly address: string;
  /** Default: plain HTTP. */
  readonly credentials?: Credentials | undefined;
  /** The port refuses connections until it opens. */
  readonly startGate?: StartGate | undefined;
  readonly meter?: RequestMeter;
  /** How long a client may take to send a request. Defaults to a minute. */
  readonly receiveTimeoutMs?: number;
}

export interface OpenConsul extends OpenAdapter {
  readonly port: number;
}

const FULL = 'This member has too many connections. Retry later, or use another member.';
/** Consul answers 429 at its limit on connections. */
const TOO_MANY_CONNECTIONS =
  'HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nContent-Type: text/plain\r\n' +
  `Content-Length: ${FULL.length}\r\n\r\n${FULL}`;

function serverOptions({ receiveTimeoutMs = 60_000 }: ConsulOptions): ServerOptions {
  return {
    requestTimeout: receiveTimeoutMs,
    headersTimeout: receiveTimeoutMs,
    connectionsCheckingInterval: Math.ceil(receiveTimeoutMs / 4),
    // Never close an idle connection: a client could not tell if a racing write was applied.
    keepAliveTimeout: 0,
    // Fits the longest key, with every byte escaped.
    maxHeaderSize: 32 * 1024,
    // With the default of 64 KiB, a waiting upload is read twice as far, as it is with TLS.
    highWaterMark: 16 * 1024,
  };
}

export function openConsul(
  options: ConsulOptions,
  done: (error: Error | undefined, open?: OpenConsul) => void,
): void {
  const api = new ConsulApi(options);
  const { replica, clock, meter } = options;
  const clients = replica.clients;
  const front = new HttpFront({ replica, api, access: new Access(options), clients, clock, meter });
  const server = createHttpServer(
    serverOptions(options),
    options.credentials,
    (request, response) => front.serve(request, response),
  );
  server.on(options.credentials ? 'secureConnection' : 'connection', (socket) =>
    front.accept(socket),
  );
  server.on('clientError', (error, socket) => front.unreadable(server, error, socket as Socket));
  limitClients(server, 'consul', { reply: TOO_MANY_CONNECTIONS });
  const { address, startGate } = options;
  bind(server, { address, flag: '--listen-consul', startGate }, (error, listener) => {
    if (listener === undefined) {
      api.queries.close();
      done(error);
      return;
    }
    done(undefined, {
      port: listener.port,
      counts: () => ({ connections: front.connections, watches: api.queries.size }),
      awaitedLocks: () => api.queries.awaitedKeys(),
      unqueuedWaiters: () => api.queries.waiters(),
      drain(drained) {
        front.isDraining = true;
        api.queries.drain();
        listener.close(drained);
      },
      close(closed) {
        api.queries.close();
        listener.close(closed, 'destroy');
      },
    });
  });
}
