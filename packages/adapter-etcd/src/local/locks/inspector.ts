import {
  ascending,
  type ByteString,
  LeaseKind,
  runWhole,
  type Sliced,
  toByteString,
} from '@lockstep/model';
import {
  type Contender,
  commonEnding,
  inspectedLocks,
  type LockEnding,
  type LockInspector,
  type LockObserver,
  LockQueues,
  type QueueRules,
  RELEASED,
} from '@lockstep/replica';
import { encodeForcedRelease, type LockRow, type StateView } from '@lockstep/state-machine';
import { ProcedureId } from '../../procedures/outcome.ts';
import { ETCD, type EtcdRecord, valueBytes } from '../../state/keyspace.ts';
import { leaseHex, lockOwnerOf, mayBeLockKey } from '../../state/locks/recognize.ts';
import type { DeleteOperation } from '../../state/operation.ts';

/** An election's value names its candidate. Listings show this much of it. */
const IDENTIFIER_BYTES_MAX = 256;

/** Begins the value of a reader of `@lockstep/client`. */
const SHARED = 'lockstep/shared ';

const RULES: QueueRules<Contender & { readonly isReader: boolean }> = {
  holdersOf(contenders) {
    const writer = contenders.findIndex(({ isReader }) => !isReader);
    return contenders.slice(0, writer < 0 ? undefined : Math.max(writer, 1));
  },
  compare: (a, b) => ascending(a.key, b.key),
  leaseText: leaseHex,
  identifierOf({ key }, state) {
    const record = state.get(ETCD, key);
    const value =
      record && toByteString(valueBytes(record.value).subarray(0, IDENTIFIER_BYTES_MAX));
    return value || undefined;
  },
};

const forced = (cause: string, reason: string): LockEnding => ({ kind: 'forced', cause, reason });
const OVERWRITTEN = forced('overwrite', "the holder's key was put without its lease");
const RANGE_DELETED = forced('delete', "a range with the holder's key was deleted");

/** A delete of a single key does not show its sender, so it is taken as the holder's release. */
function endingOf(args: unknown, record: unknown): LockEnding {
  if (record !== undefined) return OVERWRITTEN;
  const operation = args as Partial<DeleteOperation>;
  return operation.kind === 'delete' && operation.rangeEnd ? RANGE_DELETED : RELEASED;
}

/** Mutexes, elections and the Lock service use keys `NAME/LEASE`. The oldest key holds. */
function inspectEtcdLocks(state: StateView, observer: LockObserver): LockInspector {
  const queues = new LockQueues(state, observer, RULES);

  function join(key: ByteString, record: EtcdRecord, askedAt: number | undefined): void {
    const owner = lockOwnerOf(key, record);
    if (owner === undefined) return;
    const { lease, token } = record;
    const isReader = toByteString(valueBytes(record.value).subarray(0, SHARED.length)) === SHARED;
    const contender = {
      isReader,
      key,
      owner,
      token,
      lease,
      askedAt,
      grantedAt: undefined,
      holds: false,
    };
    queues.join(key.slice(0, key.lastIndexOf('/')), contender);
  }

  return {
    *load(): Sliced<void> {
      for (const { handle } of state.eachLease(LeaseKind.Etcd)) {
        for (const { keyspace, key } of state.eachLeaseKey(handle)) {
          const record = keyspace === ETCD ? state.get(ETCD, key) : undefined;
          if (record !== undefined) join(key, record, undefined);
          yield;
        }
        yield;
      }
      yield* queues.finishLoading();
    },

    applied(transaction) {
      for (const event of transaction.events) {
        if (event.kind !== 'change' || event.keyspace !== ETCD) continue;
        const { key, record, previous } = event;
        if ((record?.lease ?? 0) === (previous?.lease ?? 0)) continue;
        if (previous !== undefined && previous.lease !== 0 && mayBeLockKey(key)) {
          const ending = commonEnding(transaction) ?? endingOf(transaction.args, record);
          queues.leave(key.slice(0, key.lastIndexOf('/')), key, previous.token, ending);
        }
        if (record !== undefined) join(key, record as EtcdRecord, transaction.time);
      }
      queues.settle();
    },

    keys: () => queues.names(),
    summary: (key, clusterMs) => queues.summary(key, clusterMs),
    holders: (key, clusterMs) => queues.holders(key, clusterMs),
    queue: (key, clusterMs, limit) => queues.waiters(key, clusterMs, limit),
    counts: () => queues.counts(),
    releaseCommand: (...args) =>
      encodeForcedRelease(ProcedureId.ForcedRelease, queues.forcedRelease(...args)),
  };
}

export const etcdLocks = inspectedLocks('etcd', inspectEtcdLocks);

/** The locks and elections of etcd clients, by name. */
export const listEtcdLocks = (state: StateView): LockRow[] =>
  runWhole(etcdLocks.listLocks(state, state.time));
