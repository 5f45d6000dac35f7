import { gunzipSync, inflateSync } from 'node:zlib';
import type { RpcError } from '../../wire/call.ts';
import { REFUSALS, refusals } from './status.ts';

const UNPACK = new Map([
  ['gzip', gunzipSync],
  ['deflate', inflateSync],
]);

export function unpack(
  message: Buffer,
  encoding: string | undefined,
  bytesMax: number,
): Buffer | RpcError {
  if (encoding === undefined || encoding === 'identity') return REFUSALS.notPacked;
  const run = UNPACK.get(encoding);
  if (run === undefined) return refusals.encoding(encoding);
  try {
    return run(message, { maxOutputLength: bytesMax });
  } catch (error) {
    const isTooLarge = (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE';
    return isTooLarge ? refusals.unpackedSize(bytesMax) : REFUSALS.notUnpacked;
  }
}
