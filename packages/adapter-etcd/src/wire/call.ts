import type { ByteString, Clock, Random, Scheduler } from '@lockstep/model';
import type { ClientConnection } from './connection.ts';
import { ETCD_ERRORS, type EtcdErrorName, StatusCode } from './errors.ts';

export interface RpcError {
  readonly code: StatusCode;
  readonly message: string;
}

export function rpcError(name: EtcdErrorName): RpcError {
  return ETCD_ERRORS[name];
}

/** The client never receives this error, but metrics count it. */
export const CANCELLED: RpcError = { code: StatusCode.Cancelled, message: 'context canceled' };

/** The server threw an exception. */
export const FAILED: RpcError = { code: StatusCode.Unknown, message: 'Unknown error' };

/** One request as a service sees it, over gRPC or the JSON gateway. */
export interface Call {
  /** A request header in lower case; undefined when absent. */
  metadata(name: string): ByteString | undefined;
  /** Runs once when the client cancels, or at once if it has. It may also run after the answer. */
  onCancelled(listener: () => void): void;
  readonly cancelled: boolean;
  /** From `EtcdServer.connect`. Calls without one are scheduled as a single client. */
  readonly connection?: ClientConnection | undefined;
  /** The common name of the client's verified certificate. gRPC only. */
  readonly certificateName?: string | undefined;
  /** Whether the client administers without a password; see `isTrustedSocket`. */
  readonly trusted?: boolean | undefined;
  /** For the audit log; see `describeSocket`. */
  readonly origin?: string | undefined;
}

/** Answers a unary request, exactly once. */
export type Done<S> = (error: RpcError | undefined, response?: S) => void;

export interface Output<S> extends Call {
  /** Queues one response; `sent` runs when it left this process's buffers. Returns its bytes. */
  send(response: S, sent?: () => void): number;
  /** Ends the stream, with OK or an error, after what was queued. */
  end(error?: RpcError): void;
}

export interface StreamCall<Q, S> extends Output<S> {
  onRequest(listener: (request: Q) => void): void;
  /** The client sends no more; it may still listen. */
  onHalfClose(listener: () => void): void;
  /** Stops and resumes reading requests. */
  pause(): void;
  resume(): void;
}

export type UnaryHandler<Q, S> = (request: Q, call: Call, done: Done<S>) => void;
export type StreamHandler<Q, S> = (call: StreamCall<Q, S>) => void;
export type ServerStreamHandler<Q, S> = (request: Q, call: Output<S>) => void;

export interface EtcdPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
}
