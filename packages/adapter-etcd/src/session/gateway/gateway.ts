import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Door } from '../../local/door.ts';
import type { RpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';
import type { Route } from '../../wire/route.ts';
import { partsMax } from '../../wire/rpc.ts';
import { refusal } from '../admission.ts';
import { refusals } from '../grpc/status.ts';
import { HttpCall, HttpStream } from './http-call.ts';
import { fromJson, JsonFormatError, parseJson, toJson } from './json-codec.ts';
import { PATHS } from './paths.ts';
import { requestBytesMax, sendJson, sendUnaryError } from './responses.ts';

/** A gateway path bound to what answers it. */
export interface Endpoint {
  readonly route: Route;
  readonly responseType: string;
  /** Understands the text of a request, or says why not. */
  read(text: string): { readonly request?: unknown; readonly error?: RpcError };
}

/**
 * The JSON gateway: POST /v3/… with proto3 JSON, on the same handlers as gRPC. Patroni, APISIX and
 * every client without gRPC come in here.
 */
export class Gateway {
  readonly #door: Door;
  readonly #endpoints = new Map<string, Endpoint>();

  constructor(door: Door, routes: readonly Route[]) {
    this.#door = door;
    const valuesMax = partsMax(door.settings.txnOperationsMax);
    const byPath = new Map(routes.map((route) => [route.rpc.path, route]));
    for (const [path, rpcPath, stem] of PATHS) {
      const packageName = rpcPath.slice(1, rpcPath.lastIndexOf('.'));
      this.#endpoints.set(path, {
        route: byPath.get(rpcPath)!,
        responseType: `${packageName}.${stem}Response`,
        read: (text) => readRequest(`${packageName}.${stem}Request`, text, valuesMax),
      });
    }
  }

  /** The paths of an older generation mean the same. */
  endpointOf(path: string): Endpoint | undefined {
    return this.#endpoints.get(path.replace(/^\/v3beta\//, '/v3/'));
  }

  /** Answers when the path is one of the gateway's; false when it is not. */
  handle(path: string, request: IncomingMessage, response: ServerResponse): boolean {
    const endpoint = this.endpointOf(path);
    if (endpoint === undefined) {
      if (!path.startsWith('/v3/')) return false;
      sendUnaryError(response, { code: StatusCode.NotFound, message: 'Not Found' });
      return true;
    }
    if (request.method === 'OPTIONS') {
      response.writeHead(200).end();
    } else if (request.method !== 'POST') {
      response.writeHead(405, { Allow: 'POST', 'Content-Type': 'text/plain' });
      response.end('Method Not Allowed\n');
    } else {
      this.#receive(endpoint, request, response);
    }
    return true;
  }

  #receive(endpoint: Endpoint, request: IncomingMessage, response: ServerResponse): void {
    const bytesMax = requestBytesMax(this.#door);
    const chunks: Buffer[] = [];
    let size = 0;
    request.on('data', (chunk: Buffer) => {
      size += chunk.length;
      if (size <= bytesMax) chunks.push(chunk);
      else chunks.length = 0;
    });
    request.on('end', () => {
      if (size > bytesMax) {
        sendUnaryError(response, refusals.size(size, bytesMax));
      } else {
        this.#run(endpoint, Buffer.concat(chunks).toString('utf8'), request, response);
      }
    });
  }

  #run(endpoint: Endpoint, body: string, http: IncomingMessage, response: ServerResponse): void {
    const { request, error } = endpoint.read(body);
    if (error !== undefined) {
      sendUnaryError(response, error);
      return;
    }
    const wantsLeader = http.headers['grpc-metadata-hasleader'] === 'true';
    const refused = refusal(this.#door, endpoint.route, wantsLeader, request);
    if (refused !== undefined) sendUnaryError(response, refused);
    else answer(this.#door, endpoint, request, http, response);
  }
}

function readRequest(type: string, text: string, valuesMax: number): ReturnType<Endpoint['read']> {
  try {
    return { request: fromJson(type, text.trim() === '' ? {} : parseJson(text, valuesMax)) };
  } catch (error) {
    if (!(error instanceof JsonFormatError || error instanceof SyntaxError)) throw error;
    return { error: { code: StatusCode.InvalidArgument, message: error.message } };
  }
}

function answer(
  door: Door,
  { route, responseType }: Endpoint,
  request: unknown,
  http: IncomingMessage,
  response: ServerResponse,
): void {
  if (route.kind === 'unary') {
    const done = (error: RpcError | undefined, message?: object): void => {
      if (error !== undefined) sendUnaryError(response, error);
      else sendJson(response, toJson(responseType, message!));
    };
    route.handler(request, new HttpCall(http, response), done);
    return;
  }
  const stream = new HttpStream(http, response, responseType, request);
  door.streams.add(stream);
  response.once('close', () => door.streams.delete(stream));
  if (route.kind === 'server-stream') route.handler(request, stream);
  else route.handler(stream);
}
