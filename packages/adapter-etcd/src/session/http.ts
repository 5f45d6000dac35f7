import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import {
  FOREIGN_ORIGIN,
  HTTP_HEADERS_MAX,
  HttpRules,
  holdRequest,
  isWebSocket,
  openResponsesOf,
  refuseInTurn,
  UNKNOWN_HOST,
} from '@lockstep/listener';
import { AggregatorRegistry } from 'prom-client';
import type { EtcdServer } from '../local/server.ts';
import { ALARM_NAMES, raisedAlarms } from '../state/alarms.ts';
import { ETCD_ERRORS } from '../wire/errors.ts';
import type { Gateway } from './gateway/gateway.ts';
import { answerProbe } from './probes.ts';

/** Supplies the Prometheus text of /metrics. */
export type MetricsSource = (done: (error: Error | undefined, text: string) => void) => void;

const NOT_FOUND = '404 page not found\n';
const BAD_REQUEST = 'HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n';

const CORS = {
  'Access-Control-Allow-Methods': 'POST, GET, OPTIONS, PUT, DELETE',
  'Access-Control-Allow-Headers': 'accept, content-type, authorization',
};

/** As in etcd, idle connections stay open and the body of a stream may last for ever. */
const LIMITS = {
  headersTimeout: 300_000,
  requestTimeout: 0,
  keepAliveTimeout: 0,
  connectionsCheckingInterval: 1000,
};

/** The base URL for targets without a host. */
const ORIGIN = 'http://localhost';

const isGatewaySocket = (request: IncomingMessage): boolean =>
  isWebSocket(request) && request.url!.startsWith('/v3');

/** The plain HTTP side of the client port: the JSON gateway (if there is one), health, version and
 * metrics. */
export function createHttpServer(
  server: EtcdServer,
  gateway: Gateway | undefined,
  metrics: MetricsSource | undefined,
): Server {
  const rules = new HttpRules(server.settings);
  const options = { ...LIMITS, shouldUpgradeCallback: gateway ? isGatewaySocket : () => false };
  const http = createServer(options, (request, response) => {
    holdRequest(request, response);
    // The metrics port skips this check, since collectors connect by address.
    if (gateway !== undefined && !rules.knowsHost(request)) {
      return text(response, 421, UNKNOWN_HOST);
    }
    if (!rules.allowsOrigin(request)) return text(response, 403, FOREIGN_ORIGIN);
    const target = request.url ?? '/';
    // A target such as `//[` is not a valid URL.
    if (!URL.canParse(target, ORIGIN)) return text(response, 400, '400 bad request\n');
    const url = new URL(target, ORIGIN);
    const origin = rules.originFor(request);
    if (origin !== undefined) {
      response.setHeader('Access-Control-Allow-Origin', origin);
      for (const [name, value] of Object.entries(CORS)) response.setHeader(name, value);
    }
    const isProbe = /^\/(livez|readyz)(\/|$)/.test(url.pathname);
    // etcd answers every OPTIONS with 200, but HAProxy checks health with that method by default.
    const isCheck =
      request.method === 'OPTIONS' &&
      request.headers['access-control-request-method'] === undefined &&
      (isProbe || url.pathname === '/health');
    if (request.method === 'OPTIONS' && !isCheck) return void response.writeHead(200).end();
    if (gateway?.handle(url.pathname, request, response)) return;
    const handler = HANDLERS[url.pathname];
    if (handler === undefined && !isProbe) return text(response, 404, NOT_FOUND);
    if (request.method !== 'GET' && request.method !== 'HEAD' && !isCheck) {
      response.setHeader('Allow', 'GET');
      return text(response, 405, 'Method Not Allowed\n');
    }
    if (handler !== undefined) return handler({ server, metrics, url, request, response });
    if (!answerProbe(server, url, response)) text(response, 404, NOT_FOUND);
    return undefined;
  });
  http.maxHeadersCount = HTTP_HEADERS_MAX;
  // This server is handed its connections, and Node.js checks their timeouts only after
  // 'listening'.
  http.emit('listening');
  // As in etcd, malformed input gets 400, and headers that do not arrive get no response.
  http.on('clientError', ({ code }: NodeJS.ErrnoException, socket: Socket) => {
    const refusal = code === 'ERR_HTTP_REQUEST_TIMEOUT' ? undefined : BAD_REQUEST;
    refuseInTurn(socket, openResponsesOf(socket), refusal);
  });
  return http;
}

interface Exchange {
  readonly server: EtcdServer;
  readonly metrics: MetricsSource | undefined;
  readonly url: URL;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

const HANDLERS: Readonly<Record<string, (exchange: Exchange) => void>> = {
  '/health': health,
  '/version': version,
  '/metrics': metricsText,
};

function text(response: ServerResponse, code: number, body: string): void {
  response.writeHead(code, { 'Content-Type': 'text/plain; charset=utf-8' });
  response.end(body);
}

function version({ server, response }: Exchange): void {
  const { version: etcdserver } = server.settings;
  const minor = `${etcdserver.split('.').slice(0, 2).join('.')}.0`;
  response.writeHead(200, { 'Content-Type': 'application/json' });
  response.end(JSON.stringify({ etcdserver, etcdcluster: minor, storage: minor }));
}

function health({ server, url, response }: Exchange): void {
  const answer = (reason: string): void => {
    const isHealthy = reason === '';
    server.healthCounts.answers[isHealthy ? 'success' : 'error'] += 1;
    const body = JSON.stringify({ health: String(isHealthy), reason });
    text(response, isHealthy ? 200 : 503, isHealthy ? body : `${body}\n`);
  };
  const excluded = url.searchParams.getAll('exclude');
  const alarms = raisedAlarms(server.replica.state).map(({ alarm }) => ALARM_NAMES[alarm]);
  const alarm = alarms.find((name) => !excluded.includes(name));
  if (alarm !== undefined) answer(`ALARM ${alarm}`);
  else if (server.replica.status().diskFull) answer('no space left on the disk');
  else check(server, url.searchParams.get('serializable') === 'true', answer);
}

/** Reports an empty reason if a read would succeed, and otherwise etcd's text. */
function check(server: EtcdServer, serializable: boolean, done: (reason: string) => void): void {
  const noLeader = `RANGE ERROR:${ETCD_ERRORS.NO_LEADER.message}`;
  if (serializable) {
    done(server.replica.serving ? '' : noLeader);
    return;
  }
  if (!server.hasLeader) {
    done('RAFT NO LEADER');
    return;
  }
  server.readIndex(
    () => {
      const { stalledMs = 0, health } = server.replica.status();
      done(stalledMs === 0 ? '' : health);
    },
    (error) => done(`RANGE ERROR:${error.message}`),
  );
}

function metricsText({ server, metrics, response }: Exchange): void {
  if (metrics === undefined) {
    text(response, 404, NOT_FOUND);
    return;
  }
  metrics((error, others) => {
    if (error !== undefined) return text(response, 500, `${error.message}\n`);
    // `aggregate` is prom-client's way to make a registry of values that were counted elsewhere.
    const registry = AggregatorRegistry.aggregate([server.metrics.families()]);
    void registry.metrics().then(
      (own) => response.writeHead(200, { 'Content-Type': registry.contentType }).end(own + others),
      (failure: Error) => text(response, 500, `${failure.message}\n`),
    );
  });
}
