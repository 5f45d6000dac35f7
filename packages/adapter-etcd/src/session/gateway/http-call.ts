import type { IncomingMessage, ServerResponse } from 'node:http';
import { describeSocket, isTrustedSocket } from '@lockstep/listener';
import { BackPressure, type RequestFlow } from '../../wire/back-pressure.ts';
import type { Call, RpcError, StreamCall } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { type MessageCodec, wholeMessage } from '../../wire/rpc.ts';
import { connectionOf } from '../connections.ts';
import { toJson } from './json-codec.ts';
import { httpStatus, jsonText, startLines, streamError, TOO_LARGE_FOR_JSON } from './responses.ts';

/** `Authorization` and headers beginning with Grpc-Metadata- become metadata. */
export function metadataOf({ headers }: IncomingMessage, name: string): string | undefined {
  const plain = name === 'authorization' ? headers.authorization : undefined;
  const value = plain ?? headers[`grpc-metadata-${name}`];
  return typeof value === 'string' ? value : undefined;
}

/**
 * A gateway request. As in etcd, a client certificate names no etcd user, because a browser
 * presents its certificate for any page. A tenant's certificate still confines the request.
 */
export class HttpCall implements Call {
  protected readonly response: ServerResponse;
  readonly #request: IncomingMessage;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.#request = request;
    this.response = response;
  }

  get connection(): ClientConnection {
    return connectionOf(this.#request.socket);
  }

  get origin(): string {
    return describeSocket(this.#request.socket);
  }

  get trusted(): boolean {
    return isTrustedSocket(this.#request.socket);
  }

  get cancelled(): boolean {
    return this.response.destroyed || this.response.writableEnded;
  }

  metadata(name: string): string | undefined {
    return metadataOf(this.#request, name);
  }

  onCancelled(listener: () => void): void {
    if (this.cancelled) listener();
    else this.response.once('close', listener);
  }
}

/** How a path's responses are encoded. */
export interface ResponseFormat {
  readonly type: string;
  readonly codec: MessageCodec<object>;
}

export const responseJson = ({ type, codec }: ResponseFormat, response: object): object =>
  toJson(type, wholeMessage(codec, response));

/** A stream: one JSON line per response. */
export class HttpStream extends HttpCall implements StreamCall<unknown, object> {
  readonly #responses: ResponseFormat;
  readonly #pressure: BackPressure;
  #onRequest: (request: unknown) => void = () => undefined;
  #onHalfClose: () => void = () => undefined;

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    responses: ResponseFormat,
    requests: RequestFlow,
  ) {
    super(request, response);
    this.#responses = responses;
    this.#pressure = new BackPressure(requests);
  }

  deliver(request: unknown): void {
    if (!this.cancelled) this.#onRequest(request);
  }

  halfClose(): void {
    if (!this.cancelled) this.#onHalfClose();
  }

  onRequest(listener: (request: unknown) => void): void {
    this.#onRequest = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  send(response: object, sent?: () => void): number {
    if (this.response.destroyed || this.response.writableEnded) return 0;
    const line = jsonText({ result: responseJson(this.#responses, response) }, '\n');
    if (line === undefined) {
      this.end(TOO_LARGE_FOR_JSON);
      return 0;
    }
    if (!this.response.headersSent) startLines(this.response, 200);
    this.connection.client.bytesOut += line.length;
    const done = this.#pressure.queued(line.length);
    this.response.write(line, () => {
      done();
      sent?.();
    });
    return line.length;
  }

  pause(): void {
    this.#pressure.hold(true);
  }

  resume(): void {
    this.#pressure.hold(false);
  }

  end(error?: RpcError): void {
    if (this.response.destroyed || this.response.writableEnded) return;
    if (error === undefined) {
      this.response.end();
      return;
    }
    if (!this.response.headersSent) startLines(this.response, httpStatus(error));
    this.response.end(`${JSON.stringify(streamError(error))}\n`);
  }
}
