import {
  ascending,
  type ByteString,
  type LeaseHandle,
  type LeaseKind,
  mapSliced,
  type Sliced,
  sortSliced,
} from '@lockstep/model';
import type { Lease, StateView } from '../contract.ts';

export type ListedLease = Pick<Lease, 'handle' | 'id' | 'deadline'>;

/** `StateReader.leases` in slices. Deadlines are copied, since renewals go on during the sort. */
export function* listLeases(state: StateView, kind: LeaseKind): Sliced<ListedLease[]> {
  const copy = ({ handle, id, deadline }: Lease): ListedLease => ({ handle, id, deadline });
  const leases = yield* mapSliced(state.eachLease(kind), copy);
  return yield* sortSliced(leases, (a, b) => a.deadline - b.deadline || ascending(a.id, b.id));
}

/** The keys attached to a lease, ascending and each once. */
export function* listLeaseKeys(state: StateView, handle: LeaseHandle): Sliced<ByteString[]> {
  const keys = yield* mapSliced(state.eachLeaseKey(handle), ({ key }) => key);
  const sorted = yield* sortSliced(keys, ascending);
  return yield* mapSliced(sorted.entries(), ([at, key]) =>
    key === sorted[at + 1] ? undefined : key,
  );
}
