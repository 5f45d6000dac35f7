import { ascending, type ByteString, LeaseKind, runWhole, type Sliced } from '@lockstep/model';
import {
  type Contender,
  commonEnding,
  inspectedLocks,
  type LockEnding,
  type LockInspector,
  type LockObserver,
  type LockParty,
  LockQueues,
  type LockSummary,
  type QueueRules,
  RELEASED,
} from '@lockstep/replica';
import {
  encodeForcedRelease,
  ForcedRelease,
  isTied,
  type LockRow,
  type StateView,
} from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { ProcedureId } from '../../procedures/outcome.ts';
import { ETCD, type EtcdRecord, valueLength } from '../../state/keyspace.ts';
import { leaseHex } from '../../state/locks/recognize.ts';
import type { DeleteOperation } from '../../state/operation.ts';
import { ETCD_NAMES } from '../../state/tenant-names.ts';
import { OtherKeys } from './other-keys.ts';
import {
  beforeWaiters,
  claimOf,
  identifierIn,
  type QueuedKey,
  type Wants,
  waitsFor,
} from './recipes.ts';

interface LockKey extends Contender {
  readonly wants: Wants;
  readonly isNumbered: boolean;
}

/** Other keys are not followed under a name with more segments. This bounds a write's cost. */
const DEPTH_MAX = 32;

const isShallow = (name: ByteString): boolean =>
  name.length < DEPTH_MAX || name.split('/', DEPTH_MAX + 1).length <= DEPTH_MAX;

const isSingle = ({ wants }: LockKey): boolean => wants === 'single';

/** The tenant with the prefix `KEY/` sees the lock `KEY`, but may not read the key `KEY`. */
const namesTenantPrefix = (state: StateView, key: ByteString): boolean =>
  state.tenants !== undefined &&
  tenantsOf(state)
    .all()
    .some((tenant) => tenant.prefixes('read', ETCD_NAMES).includes(`${key}/`));

function rulesOf(state: StateView, others: OtherKeys): QueueRules<LockKey> {
  function holdersOf(contenders: readonly LockKey[], name: ByteString): readonly LockKey[] {
    // The key `NAME` and the queue under `NAME/` do not see each other.
    const single = contenders.find(isSingle);
    if (single)
      return [
        ...holdersOf(
          contenders.filter((one) => one !== single),
          name,
        ),
        single,
      ];
    const keys = others.of(name)?.keys;
    if (keys === undefined) return beforeWaiters(name, contenders);
    const line: QueuedKey[] = [...contenders, ...keys].sort((a, b) => a.token - b.token);
    return beforeWaiters(name, line).filter(({ owner }) => owner !== undefined) as LockKey[];
  }
  return {
    holdersOf,
    compare: (a, b) => ascending(a.key, b.key),
    leaseText: leaseHex,
    dropped: (name) => others.forget(name),
    identifierOf(contender) {
      const record = state.get(ETCD, contender.key);
      return record && !isSingle(contender) ? identifierIn(record) : undefined;
    },
    partyFields: ({ holds }, _, name) =>
      holds && others.of(name)?.isTruncated ? { uncertain: true } : {},
    summaryFields(contenders, name) {
      const keys = others.of(name)?.keys;
      const next = keys && contenders.find(({ holds }) => !holds);
      const blocks = (one: QueuedKey): boolean =>
        one.token < next!.token &&
        !isTied(state, ETCD, one.key) &&
        !(next!.isNumbered && one.isNested) &&
        (typeof next!.wants === 'number' || waitsFor(name, next!, one));
      const data = next && keys?.find((one) => one.isData && blocks(one));
      return {
        blockedBy: next && (data ?? keys?.find(blocks))?.key,
        isBlockedByData: data !== undefined,
        isSemaphore: typeof contenders[0]?.wants === 'number',
      };
    },
  };
}

const forced = (cause: string, reason: string): LockEnding => ({ kind: 'forced', cause, reason });
const OVERWRITTEN = forced('overwrite', "the holder's key was put without its lease");
const RANGE_DELETED = forced('delete', "a range with the holder's key was deleted");

/** A delete of a single key does not show its sender, so it is taken as the holder's release. */
function endingOf(args: unknown, record: unknown): LockEnding {
  if (record !== undefined) return OVERWRITTEN;
  const operation = args as Partial<DeleteOperation>;
  return operation.kind === 'delete' && operation.rangeEnd ? RANGE_DELETED : RELEASED;
}

/** The locks, elections and semaphores of client-side recipes and of the Lock service. */
function inspectEtcdLocks(state: StateView, observer: LockObserver): LockInspector {
  const others = new OtherKeys(state);
  const queues = new LockQueues(state, observer, rulesOf(state, others));
  const isInUse = (name: ByteString): boolean => queues.contendersOf(name).length > 0;

  /** Returns the lock's name, if the key is a contender. */
  function join(
    key: ByteString,
    record: EtcdRecord,
    askedAt: number | undefined,
  ): ByteString | undefined {
    const claim = claimOf(key, record);
    // A joint hold is listed once, as its Redis lock.
    if (claim === undefined || isTied(state, ETCD, key)) return undefined;
    const { name, owner, wants, isNumbered = false } = claim;
    if (wants === 'single' && namesTenantPrefix(state, key)) return undefined;
    const { lease, token } = record;
    const isAlone = queues.follows(name) && others.of(name) === undefined;
    if (!isAlone && !isInUse(name) && isShallow(name)) others.scan(name, key);
    queues.join(name, {
      wants,
      isNumbered,
      key,
      owner,
      token,
      lease,
      askedAt,
      grantedAt: undefined,
      holds: false,
    });
    return name;
  }

  /** Goes by the key alone, because a contender may have changed its value. */
  function leave(key: ByteString, { token }: EtcdRecord, ending: LockEnding): void {
    const parent = key.slice(0, key.lastIndexOf('/'));
    if (queues.leave(parent, key, token, ending) || queues.leave(key, key, token, ending)) return;
    queues.leave(parent.slice(0, parent.lastIndexOf('/')), key, token, ending);
  }

  /** Updates the locks above a key. `own` is the one for which the key now contends. */
  function updateAbove(key: ByteString, record: EtcdRecord | undefined, own?: ByteString): void {
    let slash = key.indexOf('/');
    for (let depth = 0; slash >= 0 && depth < DEPTH_MAX; depth++) {
      const name = slash === own?.length ? own : key.slice(0, slash);
      if (record !== undefined && slash !== own?.length) {
        if (queues.follows(name)) others.add(name, key, record);
      } else if (!others.isEmpty && others.remove(name, key)) queues.reconsider(name);
      slash = key.indexOf('/', slash + 1);
    }
  }

  /** The lock of npm's etcd3 is an empty key with a lease, and so is much that is no lock. */
  function plainHolder(key: ByteString, clusterMs: number): (LockParty & LockSummary) | undefined {
    const record = isInUse(key) ? undefined : state.get(ETCD, key);
    const lease = record && state.lease(record.lease);
    if (!record || !lease || valueLength(record) > 0 || claimOf(key, record)) return undefined;
    if (namesTenantPrefix(state, key)) return undefined;
    const owner = leaseHex(lease.id);
    const leaseMsLeft = Math.max(0, lease.deadline - clusterMs);
    return {
      owner,
      token: record.token,
      lease: owner,
      leaseHandle: lease.handle,
      leaseMsLeft,
      waiters: 0,
    };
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
        const { key } = event;
        const record = event.record as EtcdRecord | undefined;
        const previous = event.previous as EtcdRecord | undefined;
        if (record?.lease === previous?.lease) continue;
        if (previous?.lease && !queues.isEmpty) {
          leave(key, previous, commonEnding(transaction) ?? endingOf(transaction.args, record));
        }
        const own = record && join(key, record, transaction.time);
        if (record ? queues.followsAny : !others.isEmpty) updateAbove(key, record, own);
      }
      queues.settle();
    },

    keys: () => queues.names(),
    contended: () => queues.contended(),
    summary: (key, clusterMs, withPlainKeys) =>
      queues.summary(key, clusterMs) ?? (withPlainKeys ? plainHolder(key, clusterMs) : undefined),
    holders(key, clusterMs) {
      const plain = plainHolder(key, clusterMs);
      return plain ? [plain] : queues.holders(key, clusterMs);
    },
    queue: (key, clusterMs, limit) => queues.waiters(key, clusterMs, limit),
    counts: () => queues.counts(),
    releaseCommand(key, tokens, by, reason) {
      const release = isInUse(key)
        ? queues.forcedRelease(key, tokens, by, reason)
        : new ForcedRelease(
            tokens.map((token) => ({ key, token })),
            by,
            reason,
          );
      return encodeForcedRelease(ProcedureId.ForcedRelease, release);
    },
  };
}

export const etcdLocks = inspectedLocks('etcd', inspectEtcdLocks);

/** The locks and elections of etcd clients, by name. */
export const listEtcdLocks = (state: StateView): LockRow[] =>
  runWhole(etcdLocks.listLocks(state, state.time));
