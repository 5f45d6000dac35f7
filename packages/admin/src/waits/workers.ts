// No protocol says which thread or task sent a request. These rules decide when a holder of one
// lock and a waiter of another are taken for the same worker. A common host alone never suffices.
import { isIP } from 'node:net';
import type { LockParty } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';

export interface Worker {
  readonly party: LockParty;
  readonly client: ClientIdentity | undefined;
  /** The name that its program chose. Workers with different labels are different. */
  readonly label: string | undefined;
  /** Its names, lease and connection. Workers that share one may be the same. */
  readonly traits: readonly string[];
}

/** A UUID or a random token, which a library makes anew for each lock. */
const RANDOM = /[\da-f]{12}|^[\w+/=-]{22}=*$|^[A-Za-z\d+/]{16,}=*$/i;
/** `HOST:PID`, or Redisson's `CLIENT:THREAD`. */
const THREAD = /:\d+$/;
const CONSUL_DEFAULT = /^Consul (API|lock) /;

/** In Redis, the client chooses the owner. Elsewhere the owner is a lease or a session. */
function nameOf(protocol: string, { owner, identifier }: LockParty): string | undefined {
  const isRedis = protocol === 'redis' || owner.startsWith('redis: ');
  const name = isRedis ? owner.replace(/^redis: |:write$/g, '') : identifier;
  // Curator stores its host's address unless it is given a name.
  return name && isIP(name) === 0 && !CONSUL_DEFAULT.test(name) ? name : undefined;
}

export function workerOf(
  protocol: string,
  party: LockParty,
  client: ClientIdentity | undefined,
): Worker {
  const name = nameOf(protocol, party);
  const traits = [
    name && `name ${name}`,
    client?.name && `name ${client.name}`,
    party.leaseHandle && `lease ${party.leaseHandle}`,
    client?.id && `connection ${client.id}`,
  ].flatMap((trait) => trait || []);
  const isLabel = name !== undefined && (THREAD.test(name) || !RANDOM.test(name));
  return { party, client, label: isLabel ? name : undefined, traits };
}

/** For a holder and a waiter with a common trait: whether the holder is blocked by that wait. */
export function isBlockedBy(holder: Worker, waiter: Worker): boolean {
  if (holder.label && waiter.label && holder.label !== waiter.label) return false;
  const [a, b] = [holder.client, waiter.client];
  if (a && b && (a.host !== b.host || a.tenant !== b.tenant)) return false;
  return !gotLockWhileWaiting(holder.party, waiter.party);
}

/** Ages of polling clients come from another member's clock. */
const AGE_TOLERANCE_MS = 3000;

/** A worker that takes a lock during a wait is not blocked, such as a standby for many shards. */
function gotLockWhileWaiting(held: LockParty, wait: LockParty): boolean {
  if (held.token && wait.token && held.token > wait.token) return true;
  if (held.ageMs === undefined || wait.ageMs === undefined) return false;
  return held.ageMs + (wait.token ? 0 : AGE_TOLERANCE_MS) < wait.ageMs;
}
