import type { ByteString } from '@lockstep/model';
import { type EtcdRecord, recordLeaseId } from '../keyspace.ts';

/** A lease id as the Go recipes write it into keys: hex, no padding, negative ids with a sign. */
export function leaseHex(id: bigint): string {
  return id.toString(16);
}

const NUMBERED = /^([\da-f]{1,16})-\d{1,9}$/;

/** The LEASE of a key `NAME/LEASE-NUMBER`. `@lockstep/client` shares leases that way. */
export function sharedLeaseIn(key: ByteString): string | undefined {
  const slash = key.lastIndexOf('/');
  return slash < 0 ? undefined : NUMBERED.exec(key.slice(slash + 1))?.[1];
}

/** The rule by which `@lockstep/client` knows the key of a nested lock. */
export function isNamedAfterLease(key: ByteString, record: EtcdRecord): boolean {
  if (record.lease === 0) return false;
  const hex = leaseHex(recordLeaseId(record));
  return hex[0] !== '-' && (key.endsWith(`/${hex}`) || sharedLeaseIn(key) === hex);
}

/** A key of this form without a lease stands for a holder of another protocol. */
export const isMirrorName = (key: ByteString): boolean => /\/bridge-\d+$/.test(key);

/** True if the key ends in a slash and what may be a lease id, with or without a number. */
export function mayBeLockKey(key: ByteString): boolean {
  const last = key.length - 1;
  for (let at = last; at >= 0 && at >= last - 17; at--) {
    const code = key.charCodeAt(at);
    if (code === SLASH) return at < last;
    if (!(code >= 48 && code <= 57) && !(code >= 97 && code <= 102) && code !== MINUS) break;
  }
  return sharedLeaseIn(key) !== undefined;
}

const SLASH = 47;
const MINUS = 45;
