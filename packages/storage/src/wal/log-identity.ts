// A segment header stores the cluster id in 64 bits and the member id in 32.
import type { FileError } from '@lockstep/model';
import type { LogIdentity } from '../contract.ts';

const MEMBER_MAX = 2 ** 32 - 1;

function clusterOf({ cluster }: LogIdentity): bigint | undefined {
  try {
    return BigInt(`0x${cluster}`);
  } catch {
    return undefined;
  }
}

/** Compares what a header stores, so `A` and `000000000000000a` are the same cluster. */
export function isSameOwner(stored: LogIdentity, given: LogIdentity): boolean {
  const cluster = clusterOf(given);
  if (cluster === undefined || stored.member !== given.member) return false;
  return clusterOf(stored) === BigInt.asUintN(64, cluster);
}

/** Why no new log can have this owner. An existing log with a longer cluster id opens. */
export function identityRefusal(identity: LogIdentity): FileError | undefined {
  const { member } = identity;
  const cluster = clusterOf(identity);
  if (cluster === undefined || cluster !== BigInt.asUintN(64, cluster)) {
    const message = `the cluster id ${JSON.stringify(identity.cluster)} must be 1 to 16 hex digits`;
    return { code: 'EINVAL', message };
  }
  if (Number.isInteger(member) && member >= 0 && member <= MEMBER_MAX) return undefined;
  const message = `the member id ${JSON.stringify(member)} must be a positive integer below 2^32`;
  return { code: 'EINVAL', message };
}
