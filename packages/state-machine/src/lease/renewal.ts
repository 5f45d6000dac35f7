import type { ClusterTimeMs, LeaseKind, RenewalGroup } from '@lockstep/model';
import type { ApplySink, Lease } from '../contract.ts';
import type { LeaseRow } from '../store/lease-table.ts';
import { ELECTION_TIMEOUT_OPTION } from '../store/option-table.ts';
import type { Store } from '../store/store.ts';

/** Applies an entry's renewals before any expiry: each live lease's deadline becomes now + TTL. */
export function renewGroups(store: Store, groups: readonly RenewalGroup[], sink: ApplySink): void {
  for (const group of groups) {
    const alive: boolean[] = [];
    for (const handle of group.leases) {
      const lease = store.leases.get(handle);
      alive.push(lease !== undefined);
      if (lease !== undefined && lease.ttlMs !== 0) {
        moveDeadline(store, lease, store.meta.time + lease.ttlMs);
      }
    }
    sink.renewed(group, alive);
  }
}

/**
 * After an unplanned election, clients need time to find the new leader. Leases of the given kinds
 * get at least min(TTL, 2 × election timeout) from now. Deadlines of keys are absolute and member
 * leases have their own margin, so neither changes.
 */
export function liftAfterElection(store: Store, kinds: readonly LeaseKind[]): void {
  const option = store.options.get(ELECTION_TIMEOUT_OPTION.name)?.value;
  const grace = 2 * Number(option ?? ELECTION_TIMEOUT_OPTION.default);
  for (const kind of kinds) {
    for (const lease of store.leases.each(kind)) {
      const lifted = store.meta.time + Math.min(lease.ttlMs, grace);
      if (lease.deadline === 0 || lease.deadline >= lifted) continue;
      lifts.set(lease, { deadline: lifted, renewedAt: lastRenewalOf(lease) });
      moveDeadline(store, lease, lifted);
    }
  }
}

/** Deadlines that an election set. They are local to this process, and apply never reads them. */
const lifts = new WeakMap<Lease, { deadline: ClusterTimeMs; renewedAt: ClusterTimeMs }>();

/** For the lock history. */
export function lastRenewalOf(lease: Lease): ClusterTimeMs {
  const lift = lifts.get(lease);
  return lift?.deadline === lease.deadline ? lift.renewedAt : lease.deadline - lease.ttlMs;
}

function moveDeadline(store: Store, lease: LeaseRow, deadline: number): void {
  store.setLeaseDeadline(lease, deadline);
  store.unwritten.noteRow(lease.deadlineRow);
}
