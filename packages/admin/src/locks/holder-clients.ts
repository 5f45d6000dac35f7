import { mapSliced } from '@lockstep/model';
import { searchFor } from '@lockstep/model/names';
import type { Lock, MissingMember } from '../api.ts';
import { missingOf, type Wanted, wantedOf, withClients } from '../clients/identify.ts';
import { textsOf } from '../clients/identity.ts';
import { inSlices } from '../replica-calls.ts';
import type { ApiCall } from '../route.ts';
import { ownClients } from '../tenants/tenant-scope.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockFilter } from './lock-query.ts';
import { partyFor } from './lock-reader.ts';
import { holderOrWaiterOf } from './lock-source.ts';
import { byWallClock } from './party-times.ts';

const LOCKS_MAX = 1000;

interface NamedLocks {
  readonly locks: Lock[];
  readonly missing?: readonly MissingMember[];
}

export type IdentifyHolders = (locks: readonly Lock[]) => Promise<NamedLocks>;

/** Adds the identifier, client and age of the first holder, for the first thousand locks. */
export async function withHolderClients(
  monitor: LockMonitor,
  locks: readonly Lock[],
  { tenant, reader }: LockFilter,
  clusterMs: number,
): Promise<NamedLocks> {
  const wanted: Wanted[] = [];
  const holders = locks.slice(0, LOCKS_MAX).map((lock) => {
    const source = monitor.sourceOf(lock.protocol)!;
    const key = source.keyOf(lock.name);
    const [[holder]] = monitor.places.parties(source, key, clusterMs, 0);
    // The lock may have changed hands since it was listed.
    const isSame = holder !== undefined && holder.token === lock.token;
    wanted.push(isSame ? wantedOf(lock.protocol, key, holder) : {});
    return isSame ? byWallClock(monitor, holder, clusterMs) : undefined;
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

/** The locks whose first holder has that identifier or client. It asks in batches. */
export async function locksOfClient(
  call: ApiCall,
  all: readonly Lock[],
  search: string,
  identify: IdentifyHolders,
): Promise<NamedLocks> {
  const isFound = searchFor(search);
  const matching = (lock: Lock): Lock | undefined =>
    isFound([lock.identifier, ...(lock.client ? textsOf(lock.client) : [])]) ? lock : undefined;
  const locks: Lock[] = [];
  const missing = new Map<string, MissingMember>();
  for (let from = 0; from < all.length && !call.response.destroyed; from += LOCKS_MAX) {
    const named = await identify(all.slice(from, from + LOCKS_MAX));
    locks.push(...(await inSlices(call, mapSliced(named.locks, matching))));
    for (const one of named.missing ?? []) missing.set(one.member, one);
  }
  return { locks, ...(missing.size > 0 && { missing: [...missing.values()] }) };
}
