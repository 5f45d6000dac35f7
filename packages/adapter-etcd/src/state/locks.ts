import {
  type ByteString,
  groupSliced,
  LeaseKind,
  mapSliced,
  runWhole,
  type Sliced,
} from '@lockstep/model';
import type { Lease, LockRow, StateView } from '@lockstep/state-machine';
import { ETCD, type EtcdRecord } from './keyspace.ts';

/** A lease id as the Go recipes write it into keys: hex, no padding, negative ids with a sign. */
export function leaseHex(id: bigint): string {
  return id.toString(16);
}

/** Whether a key ends in a slash and what may be a lease id. */
export function mayBeLockKey(key: ByteString): boolean {
  const last = key.length - 1;
  for (let at = last; at >= 0 && at >= last - 17; at--) {
    const code = key.charCodeAt(at);
    if (code === SLASH) return at < last;
    if (!(code >= 48 && code <= 57) && !(code >= 97 && code <= 102) && code !== MINUS) break;
  }
  return false;
}

const SLASH = 47;
const MINUS = 45;

interface Contender {
  readonly name: ByteString;
  readonly record: EtcdRecord;
  readonly lease: Lease;
}

/**
 * The locks and elections held through the etcd door: keys that end in their own lease id in hex
 * under a common prefix (the recipe of `etcdctl lock`, the Go concurrency package and the lock
 * service). The oldest create revision holds; the others of the prefix wait. Sorted by name.
 */
export function listEtcdLocks(state: StateView): LockRow[] {
  return runWhole(etcdLocks(state));
}

/** The same in slices. */
export function* etcdLocks(state: StateView): Sliced<LockRow[]> {
  const contenders: Contender[] = [];
  for (const lease of state.eachLease(LeaseKind.Etcd)) {
    const ending = `/${leaseHex(lease.id)}`;
    for (const { keyspace, key } of state.eachLeaseKey(lease.handle)) {
      const record = keyspace === ETCD && key.endsWith(ending) ? state.get(ETCD, key) : undefined;
      if (record !== undefined)
        contenders.push({ name: key.slice(0, -ending.length), record, lease });
      yield;
    }
    yield;
  }
  const queues = yield* groupSliced(contenders, ({ name }) => name);
  return yield* mapSliced(queues, ([name, queue]) => lockRow(state, name, queue));
}

function lockRow(state: StateView, name: ByteString, queue: readonly Contender[]): LockRow {
  const holder = queue.reduce((oldest, other) =>
    other.record.createRevision < oldest.record.createRevision ? other : oldest,
  );
  return {
    door: 'etcd',
    name,
    holder: leaseHex(holder.lease.id),
    token: holder.record.token,
    leaseMsLeft: Math.max(0, holder.lease.deadline - state.time),
    waiters: queue.length - 1,
  };
}
