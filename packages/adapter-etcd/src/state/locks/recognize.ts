import type { ByteString } from '@lockstep/model';
import { type EtcdRecord, valueLeaseId } from '../keyspace.ts';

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

/** A lock key is `NAME/LEASE` and is attached to that lease. Its owner is `LEASE`. */
export function lockOwnerOf(key: ByteString, { lease, value }: EtcdRecord): string | undefined {
  if (lease === 0 || !mayBeLockKey(key)) return undefined;
  const owner = leaseHex(valueLeaseId(value));
  const isOwn = key.lastIndexOf('/') === key.length - owner.length - 1 && key.endsWith(owner);
  return isOwn ? owner : undefined;
}

const SLASH = 47;
const MINUS = 45;
