import { encodeMessage, type Rpc } from '@lockstep/adapter-etcd';
import { GrpcConnection } from './grpc-connection.ts';
import type { LoadClient } from './load.ts';

/** protobuf length-delimited field. */
export function field(number: number, value: Buffer): Buffer {
  const length: number[] = [];
  for (let rest = value.length; ; rest = Math.floor(rest / 128)) {
    length.push(rest >= 128 ? (rest % 128) + 128 : rest);
    if (rest < 128) break;
  }
  return Buffer.concat([Buffer.from([number * 8 + 2, ...length]), value]);
}

/** A message with gRPC's 5-byte prefix. */
export function grpcFrame(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Sends a framed request, and discards the response unless `taken` is given. */
export function callFramed(
  connection: GrpcConnection,
  path: string,
  frame: Buffer,
  taken?: (chunk: Buffer) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (connection.isClosed) throw new Error('connection closed');
    connection.unary(path, frame, (error) => (error ? reject(error) : resolve()), taken);
  });
}

export async function call<Q, S>(
  connection: GrpcConnection,
  rpc: Rpc<Q, S>,
  request: Q,
): Promise<S> {
  const chunks: Buffer[] = [];
  const frame = grpcFrame(encodeMessage(rpc.request, request));
  await callFramed(connection, rpc.path, frame, (chunk) => chunks.push(chunk));
  return rpc.response.decode(Buffer.concat(chunks).subarray(5));
}

export const PATHS = {
  put: '/etcdserverpb.KV/Put',
  get: '/etcdserverpb.KV/Range',
  txn: '/etcdserverpb.KV/Txn',
  empty: '/bench.Empty/Call',
} as const;

/** Compares the key's version with 0 and puts, whichever way it turns out. */
function txn(key: Buffer, put: Buffer): Buffer {
  const operation = field(2, put);
  return Buffer.concat([field(1, field(3, key)), field(2, operation), field(3, operation)]);
}

/** HTTP/2 connections shared by the clients of one run, as Go's clients share theirs. */
export class EtcdConnections {
  readonly #connections: GrpcConnection[];

  constructor(ports: readonly number[], count: number) {
    this.#connections = Array.from(
      { length: Math.max(count, ports.length) },
      (_, i) => new GrpcConnection(ports[i % ports.length] ?? 0),
    );
  }

  of(id: number): GrpcConnection {
    const connection = this.#connections[id % this.#connections.length];
    if (connection === undefined) throw new Error('no connections');
    return connection;
  }

  client(id: number, kind: keyof typeof PATHS, value: Buffer): LoadClient {
    const connection = this.of(id);
    const key = Buffer.from(`bench/${id}`);
    const put = Buffer.concat([field(1, key), field(2, value)]);
    const message = kind === 'put' ? put : kind === 'txn' ? txn(key, put) : field(1, key);
    const frame = grpcFrame(message);
    return {
      next: (done) => connection.unary(PATHS[kind], frame, done),
      close: () => undefined,
    };
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }
}
