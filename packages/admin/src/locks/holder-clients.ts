import type { Lock, MissingMember } from '../api.ts';
import { missingOf, type Wanted, wantedOf, withClients } from '../clients/identify.ts';
import { ownClients } from '../tenants/tenant-scope.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockFilter } from './lock-query.ts';
import { partyFor } from './lock-reader.ts';
import { holderOrWaiterOf } from './lock-source.ts';

const LOCKS_MAX = 1000;

/** Adds the identifier, client and age of the first holder, for the first thousand locks. */
export async function withHolderClients(
  monitor: LockMonitor,
  locks: readonly Lock[],
  { tenant, reader }: LockFilter,
  clusterMs: number,
): Promise<{ locks: Lock[]; missing?: readonly MissingMember[] }> {
  const wanted: Wanted[] = [];
  const holders = locks.slice(0, LOCKS_MAX).map((lock) => {
    const source = monitor.sourceOf(lock.protocol)!;
    const key = source.keyOf(lock.name);
    const [[holder]] = monitor.parties(source, key, clusterMs, 0);
    // The lock may have changed hands since it was listed.
    const isSame = holder !== undefined && holder.token === lock.token;
    wanted.push(isSame ? wantedOf(lock.protocol, key, holder) : {});
    return isSame ? holder : undefined;
  });
  const found = ownClients(tenant, await monitor.identify(wanted));
  const first = holders.map((holder, at): Lock => {
    const lock = locks[at]!;
    if (holder === undefined) return lock;
    const { identifier, ageMs } = holderOrWaiterOf(partyFor(reader, holder, found.clients[at]));
    return {
      ...lock,
      ...(identifier && { identifier }),
      ...(ageMs !== undefined && { heldMs: ageMs }),
    };
  });
  return { locks: withClients(first, found).concat(locks.slice(LOCKS_MAX)), ...missingOf(found) };
}
