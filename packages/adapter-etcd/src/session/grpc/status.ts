import { headerBlock } from '../../http2/header-block.ts';
import { FAILED, type RpcError, rpcError } from '../../wire/call.ts';
import { StatusCode } from '../../wire/errors.ts';

const { Internal, DeadlineExceeded, ResourceExhausted, Unimplemented } = StatusCode;

/** Errors of the RPC layer itself, with the texts that clients know from @grpc/grpc-js. */
export const REFUSALS = {
  notDecoded: { code: Internal, message: 'Error deserializing request' },
  notEncoded: { code: Internal, message: 'Error serializing response' },
  notUnpacked: { code: Internal, message: 'Failed to decompress message' },
  notPacked: {
    code: Internal,
    message: 'Received a compressed message without a grpc-encoding header',
  },
  noMessage: { code: Internal, message: 'the request has no message' },
  secondMessage: {
    code: Unimplemented,
    message: 'Received a second request message for a method that takes one',
  },
  tooLate: { code: DeadlineExceeded, message: 'Deadline exceeded' },
  failed: FAILED,
} as const satisfies Record<string, RpcError>;

/**
 * Ends a gRPC call at its deadline. After DEADLINE_EXCEEDED, clientv3 sends even a write again,
 * unless its own timer has fired.
 */
export const TIMED_OUT: RpcError = rpcError('TIMED_OUT');

export const refusals = {
  method: (path: string): RpcError => ({
    code: Unimplemented,
    message: `The server does not implement the method ${path}`,
  }),
  /** etcd's text, which programs match to distinguish this from other exhaustion. */
  size: (bytes: number, bytesMax: number): RpcError => ({
    code: ResourceExhausted,
    message: `grpc: received message larger than max (${bytes} vs. ${bytesMax})`,
  }),
  unpackedSize: (bytesMax: number): RpcError => ({
    code: ResourceExhausted,
    message: `Received message that decompresses to a size larger than ${bytesMax}`,
  }),
  encoding: (name: string): RpcError => ({
    code: Unimplemented,
    message: `Received message compressed with unsupported encoding "${name}"`,
  }),
  timeout: (value: string): RpcError => ({
    code: Internal,
    message: `Invalid grpc-timeout value "${value}"`,
  }),
};

/** No larger than a refusal, so always sent: a client must learn that its write succeeded. */
export const SMALL_RESPONSE_BYTES = 1024;

const HEAD_FIELDS = [
  [':status', '200'],
  ['content-type', 'application/grpc'],
] as const;

/** Headers of every answer. */
export const HEAD = headerBlock(HEAD_FIELDS);
export const OK = headerBlock([['grpc-status', '0']]);

/** Longer ones would not fit into one frame. */
const MESSAGE_LENGTH_MAX = 1000;

const statusFields = ({ code, message }: RpcError): [string, string][] => {
  // Cutting may split a surrogate pair, on which `encodeURI` would throw.
  const text = Buffer.from(message.slice(0, MESSAGE_LENGTH_MAX)).toString();
  return [
    ['grpc-status', `${code}`],
    ['grpc-message', encodeURI(text)],
  ];
};

/** The trailers of an error. With `isAll`, they include the headers (Trailers-Only). */
export const refusalBlock = (error: RpcError, isAll: boolean): Buffer =>
  headerBlock([...(isAll ? HEAD_FIELDS : []), ...statusFields(error)]);
