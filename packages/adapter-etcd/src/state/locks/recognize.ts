import type { ByteString } from '@lockstep/model';

/** A lease id as the Go recipes write it into keys: hex, no padding, negative ids with a sign. */
export function leaseHex(id: bigint): string {
  return id.toString(16);
}

/** True if the key ends in a slash and what may be a lease id. */
export function mayBeLockKey(key: ByteString): boolean {
  const last = key.length - 1;
  for (let at = last; at >= 0 && at >= last - 17; at--) {
    const code = key.charCodeAt(at);
    if (code === SLASH) return at < last;
    if (!(code >= 48 && code <= 57) && !(code >= 97 && code <= 102) && code !== MINUS) break;
  }
  return false;
}

const SLASH = 47;
const MINUS = 45;
