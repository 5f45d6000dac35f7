import { type ServerResponse, STATUS_CODES } from 'node:http';
import type { EtcdServer } from '../../local/server.ts';
import type { RpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';
import { reportLimit } from '../limit-errors.ts';

/** HTTP status of a gRPC code, as etcd 3.6 maps them. */
const HTTP_STATUS: Readonly<Record<number, number>> = {
  [StatusCode.Cancelled]: 499,
  [StatusCode.InvalidArgument]: 400,
  [StatusCode.DeadlineExceeded]: 504,
  [StatusCode.NotFound]: 404,
  [StatusCode.PermissionDenied]: 403,
  [StatusCode.ResourceExhausted]: 429,
  [StatusCode.FailedPrecondition]: 400,
  [StatusCode.OutOfRange]: 400,
  [StatusCode.Unimplemented]: 501,
  [StatusCode.Unavailable]: 503,
  [StatusCode.Unauthenticated]: 401,
};

/** Twice the gRPC limit: base64 adds a third, and field names add more. */
export function requestBytesMax({ settings }: EtcdServer): number {
  return 2 * (settings.requestBytesMax + 512 * 1024);
}

export function httpStatus(error: RpcError): number {
  return HTTP_STATUS[error.code] ?? 500;
}

const JSON_HEADERS = {
  'Content-Type': 'application/json',
  'Grpc-Metadata-Content-Type': 'application/grpc',
};

export const TOO_LARGE_FOR_JSON: RpcError = {
  code: StatusCode.ResourceExhausted,
  message: 'The response is too large for JSON. Request fewer keys at a time, or use gRPC.',
};

/** Undefined if too long: ranges and events are unbounded, but a string ends at 512 MiB. */
export function jsonText(body: object, end = ''): string | undefined {
  try {
    return JSON.stringify(body) + end;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

export function sendJson(response: ServerResponse, body: object, status = 200): void {
  if (response.headersSent || response.destroyed) return;
  const text = jsonText(body);
  if (text === undefined) {
    sendUnaryError(response, TOO_LARGE_FOR_JSON);
    return;
  }
  response.writeHead(status, JSON_HEADERS);
  response.end(text);
}

/** Starts a stream of JSON lines. */
export function startLines(response: ServerResponse, status: number): void {
  response.writeHead(status, JSON_HEADERS);
}

/**
 * Error bodies have the fields of all etcd versions: `error` up to 3.5, and `message` from 3.6.
 * Patroni reads only `error`.
 */
export function unaryError({ code, message }: RpcError): object {
  return { error: message, message, code };
}

export function sendUnaryError(response: ServerResponse, error: RpcError): void {
  reportLimit(error);
  sendJson(response, unaryError(error), httpStatus(error));
}

/** The error line of a stream, with the fields of all etcd versions. */
export function streamError(error: RpcError): object {
  const { code, message } = error;
  const status = httpStatus(error);
  const http_status = STATUS_CODES[status] ?? '';
  return { error: { grpc_code: code, http_code: status, message, http_status, code } };
}
