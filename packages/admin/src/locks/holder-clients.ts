import type { Lock, MissingMember } from '../api.ts';
import { missingOf, type Wanted, wantedOf, withClients } from '../clients/identify.ts';
import { ownClients, type TenantCaller } from '../tenants/tenant-scope.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { holderOrWaiterOf } from './lock-source.ts';

const LOCKS_MAX = 1000;

/** Adds the identifier, client and age of the first holder, for the first thousand locks. */
export async function withHolderClients(
  monitor: LockMonitor,
  locks: readonly Lock[],
  tenant: TenantCaller | undefined,
  clusterMs: number,
): Promise<{ locks: Lock[]; missing?: readonly MissingMember[] }> {
  const wanted: Wanted[] = [];
  const first = locks.slice(0, LOCKS_MAX).map((lock): Lock => {
    const source = monitor.sourceOf(lock.protocol)!;
    const key = source.keyOf(lock.name);
    const [[holder]] = monitor.parties(source, key, clusterMs, 0);
    // The lock may have changed hands since it was listed.
    const isSame = holder !== undefined && holder.token === lock.token;
    wanted.push(isSame ? wantedOf(lock.protocol, key, holder) : {});
    if (!isSame) return lock;
    const { identifier, ageMs } = holderOrWaiterOf(holder);
    return {
      ...lock,
      ...(identifier && { identifier }),
      ...(ageMs !== undefined && { heldMs: ageMs }),
    };
  });
  const found = ownClients(tenant, await monitor.identify(wanted));
  return { locks: withClients(first, found).concat(locks.slice(LOCKS_MAX)), ...missingOf(found) };
}
