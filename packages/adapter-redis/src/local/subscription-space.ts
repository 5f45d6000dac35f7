// Subscriptions are replicated, but no quota counts them: a full tenant must be able to reconnect.
import type { ByteString } from '@lockstep/model';
import { MEMORY_COST } from '@lockstep/state-machine/internal';
import type { Tenant } from '@lockstep/tenants';
import type { ServerContext } from './client-session.ts';

/** Of the space for tenants, for all members together. That is 4 % of the cluster's. */
const SUBSCRIPTIONS_SHARE = 0.05;
/** A tenant can always wait for a few locks. */
const BYTES_ALWAYS = 16 * 1024;

/** A subscribed connection has a record with its line of CLIENT LIST. */
export const SUBSCRIBER_BYTES: number = MEMORY_COST.record + 512;

/** The record's key and value also have the member's id and a count. */
export const subscriptionBytes = (name: ByteString): number =>
  MEMORY_COST.record + 16 + name.length;

/** How much a tenant's subscriptions at this member may take now. */
export function subscriptionBytesMax(
  { replica: { state }, gate }: ServerContext,
  { id }: Tenant,
): number {
  const size = (SUBSCRIPTIONS_SHARE * state.tenants!.capacityBytes) / state.members().length;
  return Math.max(BYTES_ALWAYS, gate.shares.subscriptions.limitOf(id, size));
}
