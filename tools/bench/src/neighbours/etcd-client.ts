import { encodeMessage, type Rpc } from '@lockstep/adapter-etcd';
import type { GrpcConnection } from './grpc-connection.ts';

function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return [...bytes, rest];
}

/** protobuf length-delimited field. */
export const field = (number: number, value: Buffer): Buffer =>
  Buffer.concat([Buffer.from([number * 8 + 2, ...varint(value.length)]), value]);

/** protobuf varint field. */
export const numberField = (number: number, value: number): Buffer =>
  Buffer.from([number * 8, ...varint(value)]);

/** A message with gRPC's 5-byte prefix. */
export function grpcFrame(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

export async function call<Q, S>(
  connection: GrpcConnection,
  rpc: Rpc<Q, S>,
  request: Q,
): Promise<S> {
  const chunks: Buffer[] = [];
  const frame = grpcFrame(encodeMessage(rpc.request, request));
  await connection.unary(rpc.path, frame, (chunk) => chunks.push(chunk));
  return rpc.response.decode(Buffer.concat(chunks).subarray(5));
}
