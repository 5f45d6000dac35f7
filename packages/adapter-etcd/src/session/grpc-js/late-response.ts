/**
 * grpc-js 1.14 throws, out of reach of any handler, when it refuses an unknown method or content
 * type on a stream that the client has already reset. Nothing else is affected, so a process that
 * stops on uncaught exceptions must let this one pass.
 */
export function isLateGrpcJsResponse(error: unknown): boolean {
  if (!(error instanceof Error) || !('code' in error)) return false;
  const isFromGrpcJs = /@grpc[\\/]grpc-js/.test(error.stack ?? '');
  return isFromGrpcJs && error.code === 'ERR_HTTP2_INVALID_STREAM';
}
