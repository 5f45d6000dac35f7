import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { LeaseKind, mapSliced, type Sliced, utf8Bytes } from '@lockstep/model';
import type { MemberRecord, StateView } from '@lockstep/state-machine';
import { savedTenants } from '@lockstep/tenants';
import { ETCD } from '../state/keyspace.ts';
import { memberMessage } from '../wire/member-message.ts';
import { authBuckets } from './auth-buckets.ts';
import type { BucketRow } from './bolt-page.ts';
import { revisionKey } from './revision-key.ts';

/** etcd keeps a bucket that it does not know, and ignores it. */
export const TENANTS_BUCKET = 'lockstep_tenants';

/** Every bucket of an etcd file except `key`. Rows are unordered. */
export function* stateBuckets(
  state: StateView,
): Sliced<Readonly<Record<string, readonly BucketRow[]>>> {
  return {
    alarm: [],
    ...authBuckets(state),
    // The restoring cluster decides its own version. `isWrittenByEtcd` relies on the empty bucket.
    cluster: [],
    lease: yield* leaseRows(state),
    ...tenantBuckets(state),
    members: state.members().map(memberRow),
    members_removed: state
      .removedMembers()
      .map(({ etcdId }) => [utf8Bytes(etcdId.toString(16)), utf8Bytes('removed')]),
    meta: metaRows(state),
  };
}

/** A key in bbolt cannot be empty, as that of the settings is. */
function tenantBuckets(state: StateView): Record<string, BucketRow[]> {
  const saved = savedTenants(state, state.eachLease(LeaseKind.Etcd));
  const rows = saved.map(([name, row]): BucketRow => [utf8Bytes(`/${name}`), row]);
  return rows.length === 0 ? {} : { [TENANTS_BUCKET]: rows };
}

function metaRows(state: StateView): BucketRow[] {
  const rows: BucketRow[] = [
    [utf8Bytes('consistent_index'), u64(state.appliedIndex)],
    [utf8Bytes('term'), u64(state.appliedTerm)],
  ];
  const compacted = state.compactedRevision(ETCD);
  if (compacted === 0) return rows;
  rows.push([utf8Bytes('scheduledCompactRev'), revisionKey(compacted, 0)]);
  // If a compaction is still running, the restoring server finishes it.
  if (!state.compacting(ETCD)) {
    rows.push([utf8Bytes('finishedCompactRev'), revisionKey(compacted, 0)]);
  }
  return rows;
}

/** Seconds are rounded up, so that no lease ends early. */
function leaseRows(state: StateView): Sliced<BucketRow[]> {
  return mapSliced(state.eachLease(LeaseKind.Etcd), ({ id, ttlMs, deadline }): BucketRow => {
    const left = Math.max(1, Math.ceil((deadline - state.time) / 1000));
    const lease = new BinaryWriter();
    lease.uint32(8).int64(id);
    lease.uint32(16).int64(Math.ceil(ttlMs / 1000));
    lease.uint32(24).int64(left);
    const key = Buffer.alloc(8);
    key.writeBigInt64BE(id);
    return [key, lease.finish()];
  });
}

function memberRow(member: MemberRecord): BucketRow {
  const { ID, name, peerURLs, clientURLs, isLearner } = memberMessage(member);
  const text = JSON.stringify({
    peerURLs,
    ...(isLearner ? { isLearner } : {}),
    name,
    clientURLs,
  });
  // JSON.stringify cannot write a 64-bit id exactly.
  return [utf8Bytes(ID.toString(16)), utf8Bytes(`{"id":${ID},${text.slice(1)}`)];
}

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
