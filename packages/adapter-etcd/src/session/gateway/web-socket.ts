import type { IncomingMessage, Server } from 'node:http';
import type { Duplex } from 'node:stream';
import {
  describeSocket,
  FOREIGN_ORIGIN,
  HttpRules,
  isTrustedSocket,
  UNKNOWN_HOST,
} from '@lockstep/listener';
import { WebSocket, WebSocketServer } from 'ws';
import type { EtcdServer } from '../../local/server.ts';
import { BackPressure } from '../../wire/back-pressure.ts';
import type { RpcError, StreamCall } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { refusal } from '../call-checks.ts';
import { connectionOf } from '../connections.ts';
import type { Endpoint, Gateway } from './gateway.ts';
import { metadataOf, responseJson } from './http-call.ts';
import { RequestReader } from './request-reader.ts';
import {
  jsonText,
  requestBytesMax,
  streamError,
  TOO_LARGE_FOR_JSON,
  unaryError,
} from './responses.ts';

/** Browsers cannot set headers, so they send the token as a second subprotocol after this. */
const TOKEN_PROTOCOL = 'Bearer';

/** Accepts WebSockets on the gateway's paths, as etcd does. */
export function acceptWebSockets(http: Server, server: EtcdServer, gateway: Gateway): void {
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: requestBytesMax(server),
    handleProtocols: (offered) => offered.has(TOKEN_PROTOCOL) && TOKEN_PROTOCOL,
  });
  const rules = new HttpRules(server.settings);
  http.on('upgrade', (request: IncomingMessage, connection: Duplex, head: Buffer) => {
    const refuse = (status: string, text: string): void => {
      // The HTTP server no longer listens for errors on an upgraded connection.
      connection.on('error', () => undefined);
      const head = `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain`;
      connection.end(`${head}\r\n\r\n${text}`, () => connection.destroy());
    };
    if (!rules.knowsHost(request)) return refuse('403 Forbidden', UNKNOWN_HOST);
    if (!rules.allowsOrigin(request)) return refuse('403 Forbidden', FOREIGN_ORIGIN);
    const endpoint = gateway.endpointOf((request.url ?? '').split('?')[0]!);
    if (endpoint === undefined) return refuse('404 Not Found', '');
    sockets.handleUpgrade(request, connection, head, (socket) => {
      // After an invalid frame, `ws` closes the connection itself.
      socket.on('error', () => undefined);
      const call = new SocketCall(socket, request, endpoint);
      gateway.track(call);
      answer(server, endpoint, call);
    });
  });
}

function answer(server: EtcdServer, { route }: Endpoint, call: SocketCall): void {
  const wantsLeader = call.metadata('hasleader') === 'true';
  if (route.kind === 'bidi') {
    const refused = refusal(server, route, wantsLeader, undefined);
    if (refused === undefined) route.handler(call);
    else call.end(refused);
    return;
  }
  let asked = false;
  call.onRequest((request) => {
    // Requests after the first are ignored.
    if (asked) return;
    asked = true;
    const refused = refusal(server, route, wantsLeader, request);
    if (refused !== undefined) call.end(refused);
    else if (route.kind === 'server-stream') route.handler(request, call);
    else route.handler(request, call, (error, response) => call.finish(error, response as object));
  });
}

/** A gateway call over a WebSocket. Incoming messages form the body. Each response is a message. */
class SocketCall implements StreamCall<unknown, object> {
  readonly connection: ClientConnection;
  readonly #socket: WebSocket;
  readonly #http: IncomingMessage;
  readonly #endpoint: Endpoint;
  readonly #pressure: BackPressure;
  readonly #reader: RequestReader;
  #onRequest: (request: unknown) => void = () => undefined;
  #ended = false;

  constructor(socket: WebSocket, http: IncomingMessage, endpoint: Endpoint) {
    this.connection = connectionOf(http.socket);
    this.connection.userAgent ??= http.headers['user-agent'];
    this.#socket = socket;
    this.#http = http;
    this.#endpoint = endpoint;
    const reader = new RequestReader(endpoint.requests, socket, this.connection, {
      request: (request) => this.#onRequest(request),
      ended: (error) => this.end(error),
    });
    this.#reader = reader;
    this.#pressure = new BackPressure(reader);
    const isOne = endpoint.route.kind !== 'bidi';
    // An empty message is an empty request, as an empty body is.
    socket.on('message', (bytes: Buffer) =>
      reader.push(isOne && bytes.length === 0 ? Buffer.from('{}') : bytes),
    );
    socket.once('close', () => reader.stop());
  }

  get origin(): string {
    return describeSocket(this.#http.socket);
  }

  get trusted(): boolean {
    return isTrustedSocket(this.#http.socket);
  }

  get cancelled(): boolean {
    return !this.#ended && this.#socket.readyState !== WebSocket.OPEN;
  }

  metadata(name: string): string | undefined {
    const [protocol, token] = (this.#http.headers['sec-websocket-protocol'] ?? '').split(/, */);
    if (name === 'token' && protocol === TOKEN_PROTOCOL && token !== undefined) return token;
    return metadataOf(this.#http, name);
  }

  onCancelled(listener: () => void): void {
    if (this.cancelled) listener();
    else this.#socket.once('close', listener);
  }

  onRequest(listener: (request: unknown) => void): void {
    this.#onRequest = listener;
  }

  /** A WebSocket is closed in both directions at once. */
  onHalfClose(): void {}

  send(response: object, sent?: () => void): number {
    return this.#write({ result: responseJson(this.#endpoint.responses, response) }, sent);
  }

  #write(body: object, sent?: () => void): number {
    if (this.#ended || this.#socket.readyState !== WebSocket.OPEN) return 0;
    const text = jsonText(body);
    if (text === undefined) {
      this.end(TOO_LARGE_FOR_JSON);
      return 0;
    }
    this.connection.client.bytesOut += text.length;
    const done = this.#pressure.queued(text.length);
    this.#socket.send(text, () => {
      done();
      sent?.();
    });
    return text.length;
  }

  /** Answers a request that has one response. */
  finish(error: RpcError | undefined, response: object): void {
    this.#write(error ? unaryError(error) : responseJson(this.#endpoint.responses, response));
    this.end();
  }

  pause(): void {
    this.#pressure.hold(true);
  }

  resume(): void {
    this.#pressure.hold(false);
  }

  end(error?: RpcError): void {
    if (this.#ended) return;
    if (error !== undefined) {
      const isUnary = this.#endpoint.route.kind === 'unary';
      this.#write(isUnary ? unaryError(error) : streamError(error));
    }
    this.#ended = true;
    this.#reader.stop();
    this.#socket.close(1000);
  }
}
