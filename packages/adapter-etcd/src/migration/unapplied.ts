// Finds out whether etcd's database lacks something that its log has.
//
// etcd acknowledges a write when a majority has it in the log, and writes its database up to 100 ms
// later. The database records the index of an entry that it includes, the consistent index. Later
// entries need not be missing: etcd 3.4 moves that index only when a key or a user changes. So each
// later entry is tried against the database. If none would change it, it is complete. An entry
// that etcd refused for a reason unknown here, such as a permission, counts as missing.
// Changes of members are left to members.ts.
import { type ByteString, type Revision, toByteString } from '@lockstep/model';
import { KeyValue } from '../gen/kv.ts';
import { InternalRaftRequest } from '../gen/log.ts';
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmType,
  CompactionRequest,
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  PutRequest,
  type RequestOp,
  TxnRequest,
} from '../gen/rpc.ts';
import { contains, keyRange } from '../wire/key-range.ts';
import { EntryType } from './members.ts';
import type { WalEntry } from './wal.ts';

/** What the database holds. It has no alarm CORRUPT. */
export interface Applied {
  readonly revision: Revision;
  readonly compacted: Revision;
  /** The TTL of each lease, in seconds. */
  readonly leases: ReadonlyMap<bigint, number>;
  readonly isAuthEnabled: boolean;
  /** The alarm NOSPACE is raised. */
  readonly isFull: boolean;
  /** Reads the whole database, so it is called only if an entry depends on a key. */
  live(): Iterable<KeyValue>;
}

const LEASE_SECONDS_MAX = 9_000_000_000;
const NO_KEY = KeyValue.decode(new Uint8Array(0));

/** The index of an entry whose effect the database may lack. */
export function findUnapplied(entries: readonly WalEntry[], applied: Applied): number | undefined {
  const trial = new Trial(applied);
  return entries.find((entry) => trial.changes(entry))?.index ?? trial.unappliedLast();
}

class Trial {
  readonly #applied: Applied;
  /**
   * The last entry for each thing that entries overwrite, such as a lease or an alarm.
   * Earlier ones may have been applied too, so only this one must show in the database.
   */
  readonly #last = new Map<string, { readonly index: number; readonly isShown: boolean }>();
  /** Whether a lease exists after the entries so far, if any of them names it. */
  readonly #leases = new Map<bigint, boolean>();
  #isFull: boolean;
  #keys: Map<ByteString, KeyValue> | undefined;
  #leasesWithKeys: Set<bigint> | undefined;

  constructor(applied: Applied) {
    this.#applied = applied;
    this.#isFull = applied.isFull;
  }

  changes({ type, data, index }: WalEntry): boolean {
    if (type !== EntryType.Request) return type !== EntryType.MemberChange;
    const request = InternalRaftRequest.decode(data);
    // The keys of the v2 API are not in the database, and do not carry over.
    if (request.v2 !== undefined) return false;
    const isUnknown = Object.keys(request._unknownFields ?? {}).length > 0;
    return isUnknown || this.#requestChanges(request, index);
  }

  unappliedLast(): number | undefined {
    return [...this.#last.values()].find(({ isShown }) => !isShown)?.index;
  }

  /** Returns false, because a later entry may overwrite this one. */
  #overwrites(subject: string, index: number, isShown: boolean): false {
    this.#last.set(subject, { index, isShown });
    return false;
  }

  #grantChanges({ ID, TTL }: LeaseGrantRequest, index: number): boolean {
    const existed = this.#leases.get(ID);
    if (this.#isFull || TTL > LEASE_SECONDS_MAX || existed === true) return false;
    this.#leases.set(ID, true);
    const stored = this.#applied.leases.get(ID);
    // Without a revocation before, another TTL means that etcd raised it or refused the grant.
    const isShown = existed === false ? stored === Number(TTL) : stored !== undefined;
    return this.#overwrites(`lease ${ID}`, index, isShown);
  }

  #alarmChanges({ action, memberID, alarm }: AlarmRequest, index: number): boolean {
    if (action === AlarmRequest_AlarmAction.GET) return false;
    const isDisarmed = action === AlarmRequest_AlarmAction.DEACTIVATE;
    if (isDisarmed) this.#isFull = false;
    // The alarm NOSPACE does not carry over.
    return alarm === AlarmType.CORRUPT && this.#overwrites(`alarm ${memberID}`, index, isDisarmed);
  }

  #revokeChanges({ ID }: LeaseRevokeRequest, index: number): boolean {
    this.#leases.set(ID, false);
    this.#overwrites(`lease ${ID}`, index, !this.#applied.leases.has(ID));
    this.#leasesWithKeys ??= new Set([...this.#live().values()].map(({ lease }) => lease));
    return ID !== 0n && this.#leasesWithKeys.has(ID);
  }

  /** etcd puts one request into each entry. */
  #requestChanges(request: InternalRaftRequest, index: number): boolean {
    const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke, alarm } = request;
    if (compaction) {
      const { revision } = CompactionRequest.decode(compaction);
      return this.#applied.compacted < revision && revision <= this.#applied.revision;
    }
    if (leaseGrant) return this.#grantChanges(LeaseGrantRequest.decode(leaseGrant), index);
    if (leaseRevoke) return this.#revokeChanges(LeaseRevokeRequest.decode(leaseRevoke), index);
    if (alarm) return this.#alarmChanges(AlarmRequest.decode(alarm), index);
    if (request.authEnable) return !this.#applied.isAuthEnabled;
    if (request.authDisable) return this.#applied.isAuthEnabled;
    return this.#operationChanges({
      requestPut: put && PutRequest.decode(put),
      requestDeleteRange: deleteRange && DeleteRangeRequest.decode(deleteRange),
      requestTxn: txn && TxnRequest.decode(txn),
    });
  }

  #operationChanges({ requestPut: put, requestDeleteRange, requestTxn }: RequestOp): boolean {
    if (put !== undefined) {
      const mayExist = this.#applied.leases.has(put.lease) || this.#leases.get(put.lease);
      return !this.#isFull && (put.lease === 0n || mayExist === true);
    }
    if (requestDeleteRange !== undefined) return this.#range(requestDeleteRange).length > 0;
    if (requestTxn === undefined) return false;
    const { compare, success, failure } = requestTxn;
    const taken = compare.every((one) => this.#holds(one)) ? success : failure;
    return taken.some((operation) => this.#operationChanges(operation));
  }

  #holds(compare: Compare): boolean {
    const found = this.#range(compare);
    if (found.length > 0) return found.every((kv) => holdsFor(compare, kv));
    return compare.target !== Compare_CompareTarget.VALUE && holdsFor(compare, NO_KEY);
  }

  #range({ key, rangeEnd }: Pick<Compare, 'key' | 'rangeEnd'>): KeyValue[] {
    const range = keyRange(toByteString(key), toByteString(rangeEnd));
    if (range.single) return [this.#live().get(range.from) ?? []].flat();
    return [...this.#live()].filter(([name]) => contains(range, name)).map(([, kv]) => kv);
  }

  #live(): Map<ByteString, KeyValue> {
    this.#keys ??= new Map(Array.from(this.#applied.live(), (kv) => [toByteString(kv.key), kv]));
    return this.#keys;
  }
}

function holdsFor(compare: Compare, kv: KeyValue): boolean {
  const order = orderOf(compare, kv);
  if (compare.result === Compare_CompareResult.EQUAL) return order === 0;
  if (compare.result === Compare_CompareResult.GREATER) return order > 0;
  if (compare.result === Compare_CompareResult.LESS) return order < 0;
  return compare.result !== Compare_CompareResult.NOT_EQUAL || order !== 0;
}

function orderOf(compare: Compare, kv: KeyValue): number {
  switch (compare.target) {
    case Compare_CompareTarget.VERSION:
      return kv.version - (compare.version ?? 0);
    case Compare_CompareTarget.CREATE:
      return kv.createRevision - (compare.createRevision ?? 0);
    case Compare_CompareTarget.MOD:
      return kv.modRevision - (compare.modRevision ?? 0);
    case Compare_CompareTarget.VALUE:
      return Buffer.compare(kv.value, compare.value ?? NO_KEY.value);
    case Compare_CompareTarget.LEASE:
      return Number(kv.lease - (compare.lease ?? 0n));
    default:
      return 0;
  }
}
