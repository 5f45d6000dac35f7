import { encodeMessage, type Rpc } from '@lockstep/adapter-etcd';
import type { GrpcConnection } from './grpc-connection.ts';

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
