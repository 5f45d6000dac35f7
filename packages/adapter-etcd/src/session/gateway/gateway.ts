import type { IncomingMessage, ServerResponse } from 'node:http';
import { unescape as unescapeUrl } from 'node:querystring';
import { holdBody, limitBodyStall } from '@lockstep/listener';
import type { LeaderMonitor } from '../../local/leader-monitor.ts';
import type { EtcdServer } from '../../local/server.ts';
import type { Output, RpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';
import type { Route } from '../../wire/route.ts';
import { partsMax, SlicedMessage } from '../../wire/rpc.ts';
import { runSteps } from '../../wire/steps.ts';
import { refusal } from '../call-checks.ts';
import { connectionOf } from '../connections.ts';
import { REFUSALS } from '../grpc/status.ts';
import { timeoutMs } from '../grpc/timeout.ts';
import { HttpCall, HttpStream, metadataOf, type ResponseFormat } from './http-call.ts';
import { fromJson, toJson } from './json-codec.ts';
import { sendLongJson } from './long-json.ts';
import { CHECK_OFFER_PATH, PATHS } from './paths.ts';
import { type RequestFormat, RequestReader } from './request-reader.ts';
import { requestBytesMax, sendJson, sendUnaryError } from './responses.ts';

/** A gateway path with its route. */
export interface Endpoint {
  readonly route: Route;
  readonly requests: RequestFormat;
  readonly responses: ResponseFormat;
}

/** Time for the whole body of a path that takes one request. Streams have no such limit. */
const BODY_TIMEOUT_MS = 60_000;

/**
 * The JSON gateway: POST /v3/… with proto3 JSON, on the same handlers as gRPC. Patroni, APISIX and
 * other clients without gRPC use it.
 */
export class Gateway {
  readonly #server: EtcdServer;
  readonly #monitor: LeaderMonitor;
  readonly #endpoints = new Map<string, Endpoint>();

  constructor(server: EtcdServer, monitor: LeaderMonitor, routes: readonly Route[]) {
    this.#monitor = monitor;
    const bytesMax = requestBytesMax(server);
    this.#server = server;
    const valuesMax = partsMax(server.settings.txnOperationsMax);
    const byPath = new Map(routes.map((route) => [route.rpc.path, route]));
    for (const [path, rpcPath, stem, named] of [...PATHS, CHECK_OFFER_PATH]) {
      const packageName = named ?? rpcPath.slice(1, rpcPath.lastIndexOf('.'));
      const route = byPath.get(rpcPath)!;
      this.#endpoints.set(path, {
        route,
        responses: { type: `${packageName}.${stem}Response`, codec: route.rpc.response },
        requests: { type: `${packageName}.${stem}Request`, bytesMax, valuesMax },
      });
    }
  }

  /** Also accepts `/v3beta/` and percent-encoded paths. */
  endpointOf(path: string): Endpoint | undefined {
    return this.#endpoints.get(unescapeUrl(path).replace(/^\/v3beta\//, '/v3/'));
  }

  /** Ends the stream when the member stops, or loses its leader if the client requires one. */
  track(stream: Output<object>): void {
    const { streams } = this.#server;
    streams.add(stream);
    stream.onCancelled(() => streams.delete(stream));
    if (stream.metadata('hasleader') !== 'true') return;
    stream.onCancelled(this.#monitor.watch((error) => stream.end(error)));
  }

  /** Returns false if the path is not the gateway's. */
  handle(path: string, request: IncomingMessage, response: ServerResponse): boolean {
    const endpoint = this.endpointOf(path);
    if (endpoint === undefined) {
      if (!path.startsWith('/v3/')) return false;
      sendUnaryError(response, { code: StatusCode.NotFound, message: 'Not Found' });
      return true;
    }
    const { socket } = request;
    const connection = connectionOf(socket);
    connection.userAgent ??= request.headers['user-agent'];
    response.once('finish', () => {
      connection.client.bytesOut = Math.max(connection.client.bytesOut, socket.bytesWritten ?? 0);
    });
    if (request.method !== 'POST') {
      response.writeHead(405, { Allow: 'POST', 'Content-Type': 'text/plain' });
      response.end('Method Not Allowed\n');
    } else if (endpoint.route.kind === 'bidi') {
      this.#receiveMany(endpoint, request, response);
    } else {
      this.#receiveOne(endpoint, request, response);
    }
    return true;
  }

  /** As in etcd, the first JSON object is the request, and an empty body is an empty request. */
  #receiveOne(endpoint: Endpoint, http: IncomingMessage, response: ServerResponse): void {
    const connection = connectionOf(http.socket);
    let request: unknown;
    let error: RpcError | undefined;
    const reader: RequestReader = new RequestReader(endpoint.requests, http, connection, {
      request: (first, bytes) => {
        holdBody(http, bytes);
        request = first;
        reader.stop();
      },
      ended: (reason) => {
        error = reason;
      },
    });
    limitBodyStall(http, BODY_TIMEOUT_MS);
    http.on('data', (chunk: Buffer) => reader.push(chunk));
    http.on('end', () => {
      reader.endInput();
      connection.calls.read('etcd gateway', 0, () => {
        if (request === undefined) connection.count(0);
        request ??= fromJson(endpoint.requests.type, {});
        error ??= this.#refusal(endpoint, http, request);
        if (error === undefined) this.#answer(endpoint, request, http, response);
        else sendUnaryError(response, error);
      });
    });
  }

  #answer(
    { route, responses }: Endpoint,
    request: unknown,
    http: IncomingMessage,
    response: ServerResponse,
  ): void {
    if (route.kind === 'server-stream') {
      route.handler(request, this.#open(new HttpStream(http, response, responses, http), http));
    } else if (route.kind === 'unary') {
      const call = new HttpCall(http, response);
      const done = (error: RpcError | undefined, message?: object): void => {
        if (error !== undefined) sendUnaryError(response, error);
        else if (message instanceof SlicedMessage) {
          const steps = sendLongJson(response, responses.type, responses.codec, message);
          runSteps(
            call.connection.longWork,
            call,
            steps,
            (failure) => failure && response.destroy(),
          );
        } else sendJson(response, toJson(responses.type, message!));
      };
      keepDeadline(http, call, done);
      route.handler(request, call, done);
    }
  }

  /** The stream begins with its first request, and responses flow while the body is still open. */
  #receiveMany(endpoint: Endpoint, http: IncomingMessage, response: ServerResponse): void {
    const { route, requests, responses } = endpoint;
    let stream: HttpStream | undefined;
    const begin = (): HttpStream | undefined => {
      const refused = this.#refusal(endpoint, http, undefined);
      if (refused !== undefined) {
        reader.stop();
        sendUnaryError(response, refused);
        return undefined;
      }
      const opened = this.#open(new HttpStream(http, response, responses, reader), http);
      if (route.kind === 'bidi') route.handler(opened);
      return opened;
    };
    const reader: RequestReader = new RequestReader(requests, http, connectionOf(http.socket), {
      request: (request) => {
        stream ??= begin();
        stream?.deliver(request);
      },
      // As in etcd, invalid input ends the requests, and earlier ones are still served.
      ended: (error) => {
        if (stream !== undefined) stream.halfClose();
        else if (error !== undefined) sendUnaryError(response, error);
        else response.end();
      },
    });
    http.on('data', (chunk: Buffer) => reader.push(chunk));
    http.on('end', () => reader.endInput());
    response.once('close', () => reader.stop());
  }

  #open(stream: HttpStream, http: IncomingMessage): HttpStream {
    this.track(stream);
    keepDeadline(http, stream, (error) => stream.end(error));
    return stream;
  }

  #refusal({ route }: Endpoint, http: IncomingMessage, request: unknown): RpcError | undefined {
    return refusal(this.#server, route, metadataOf(http, 'hasleader') === 'true', request);
  }
}

/** Ends a call at the time that its Grpc-Timeout header gives. */
function keepDeadline(http: IncomingMessage, call: HttpCall, end: (error: RpcError) => void): void {
  const ms = timeoutMs(String(http.headers['grpc-timeout'] ?? ''));
  if (ms === undefined) return;
  const timer = setTimeout(
    () => end({ ...REFUSALS.tooLate, message: 'context deadline exceeded' }),
    ms,
  );
  call.onCancelled(() => clearTimeout(timer));
}
