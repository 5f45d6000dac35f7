import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  copyBytes,
  type LeaseHandle,
} from '@lockstep/model';
import type { JointClaim } from '../contract.ts';

/** Whether a request comes on the connection that the lock was granted to. */
export type Sender = 'grantee' | 'other';

/** A request for a lock. It is stored with its waiter until the waiter is served. */
export interface LockClaim {
  readonly owner: ByteString;
  /** The lifetime from the grant; 0 means no expiry. */
  readonly ttlMs: number;
  /** The lease of a SESSION lock, or 0. */
  readonly lease: LeaseHandle;
  readonly meta: Uint8Array;
  /** Other owners that also request a shared lock may hold it at the same time. */
  readonly shared?: boolean;
  /** The grant begins a joint hold. It cannot be shared. */
  readonly joint?: JointClaim | undefined;
  /** Given when requests can arrive late; not kept with a waiter. Needs feature level 3. */
  readonly sender?: Sender | undefined;
}

const SHARED = 1;
const JOINT = 2;

const writer = new BinaryWriter(4096);

export function encodeClaim(claim: LockClaim): Uint8Array {
  writer.reset().byteString(claim.owner).f64(claim.ttlMs).varint(claim.lease).bytes(claim.meta);
  const { shared, joint } = claim;
  if (shared === true) writer.u8(SHARED);
  else if (joint)
    writer.u8(JOINT).byteString(joint.key).byteString(joint.value).varint(joint.lease);
  return writer.cut();
}

export function decodeClaim(args: Uint8Array): LockClaim {
  const reader = new BinaryReader(args);
  const claim = {
    owner: reader.byteString(),
    ttlMs: reader.f64(),
    lease: reader.varint(),
    meta: copyBytes(reader.bytes()),
  };
  if (reader.remaining === 0) return claim;
  if (reader.u8() !== JOINT) return { ...claim, shared: true };
  const joint = { key: reader.byteString(), value: reader.byteString(), lease: reader.varint() };
  return { ...claim, joint };
}

/** Identifies a position in a queue. An owner's shared and exclusive requests queue separately. */
export function claimantOf({ owner, shared }: LockClaim): string {
  return (shared === true ? 's' : 'x') + owner;
}

export const LOCK_WAITER_KIND = 'lock';
