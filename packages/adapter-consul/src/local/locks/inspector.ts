import { type ByteString, NO_LEASE, type Sliced } from '@lockstep/model';
import {
  commonEnding,
  type LockEnding,
  type LockInspector,
  type LockObserver,
  type LockSummary,
  RELEASED,
} from '@lockstep/replica';
import {
  encodeForcedRelease,
  ForcedRelease,
  type LiveRecord,
  type StateView,
} from '@lockstep/state-machine';
import { ProcedureId } from '../../procedures/ids.ts';
import type { Txn } from '../../procedures/txn.ts';
import { ENTRIES, type Hold, KEY_HOLDS, NAMED_HOLDS } from '../../state/keyspaces.ts';
import {
  heldKeyAt,
  holdOf,
  holdPlaceOf,
  LOCK_SUFFIX,
  MIRROR_SESSION,
} from '../../state/locks/recognize.ts';
import { identifierOf } from './identifier.ts';
import { Semaphores } from './semaphores.ts';

const TREE_DELETED: LockEnding = {
  kind: 'forced',
  cause: 'delete',
  reason: "a prefix with the holder's key was deleted",
};

/** A delete of a single key does not show its sender, so it is taken as the holder's release. */
function endingOf(args: unknown): LockEnding {
  const { operations } = args as Partial<Txn>;
  return operations?.some(({ verb }) => verb === 'delete-tree') ? TREE_DELETED : RELEASED;
}

function* heldKeys(state: StateView): Iterable<ByteString> {
  for (const keyspace of [NAMED_HOLDS, KEY_HOLDS]) {
    for (const [location] of state.eachRecord(keyspace)) yield heldKeyAt(keyspace, location);
  }
}

/** Waiters are blocking queries, which only their own member knows. */
function summaryOf(state: StateView, key: ByteString, clusterMs: number): LockSummary | undefined {
  const record = holdOf(state, key);
  if (record === undefined || record.value.session === MIRROR_SESSION) return undefined;
  const { token, value, lease, deadline } = record;
  const endsAt = state.lease(lease)?.deadline ?? deadline;
  const leaseMsLeft = endsAt === 0 ? undefined : Math.max(0, endsAt - clusterMs);
  const summary = { owner: value.session, token, leaseMsLeft, waiters: 0 };
  return lease === NO_LEASE ? { ...summary, closed: true } : summary;
}

const holderOf = (record: LiveRecord | undefined): LiveRecord<Hold> | undefined =>
  record?.lease ? (record as LiveRecord<Hold>) : undefined;

export function inspectConsulLocks(state: StateView, observer: LockObserver): LockInspector {
  const semaphores = new Semaphores(state, observer);
  const { queues } = semaphores;
  return {
    *load(): Sliced<void> {
      for (const [key, hold] of state.eachRecord(KEY_HOLDS)) {
        if (hold.lease !== NO_LEASE) semaphores.join(key, hold);
        yield;
      }
      yield* queues.finishLoading();
    },

    applied(transaction) {
      for (const event of transaction.events) {
        if (event.kind !== 'change') continue;
        if (
          semaphores.keys.size > 0 &&
          event.keyspace === ENTRIES &&
          event.key.endsWith(LOCK_SUFFIX)
        ) {
          semaphores.holdersChanged(
            event.key,
            commonEnding(transaction) ?? endingOf(transaction.args),
          );
        }
        if (event.keyspace !== NAMED_HOLDS && event.keyspace !== KEY_HOLDS) continue;
        const key = heldKeyAt(event.keyspace, event.key);
        const [before, after] = [holderOf(event.previous), holderOf(event.record)];
        if (before === undefined && after === undefined) observer.changed(key);
        else if (before === undefined) {
          if (!semaphores.join(key, after!))
            observer.granted(
              key,
              after!.value.session,
              after!.token,
              0,
              identifierOf(state, key, after!.value.session),
            );
        } else if (after === undefined) {
          const ending = commonEnding(transaction) ?? endingOf(transaction.args);
          if (semaphores.leave(key, before, ending)) continue;
          const { session, since } = before.value;
          observer.ended(key, session, before.token, transaction.time - since, ending);
        }
      }
      queues.settle();
    },

    *keys() {
      for (const key of heldKeys(state)) yield semaphores.keys.has(key) ? undefined : key;
      yield* queues.names();
    },
    contended: () => queues.contended(),
    summary: (key, clusterMs) => summaryOf(state, key, clusterMs) ?? queues.summary(key, clusterMs),
    holders(key, clusterMs) {
      const summary = summaryOf(state, key, clusterMs);
      if (summary === undefined) return queues.holders(key, clusterMs);
      const { owner, token, leaseMsLeft } = summary;
      const hold = holdOf(state, key)!;
      const party = { owner, token, ageMs: Math.max(0, clusterMs - hold.value.since), leaseMsLeft };
      const lease = state.lease(hold.lease);
      if (lease === undefined) return [party];
      const [leaseHandle, leaseTtlMs] = [lease.handle, lease.ttlMs || undefined];
      const identifier = identifierOf(state, key, owner);
      return [{ ...party, lease: owner, leaseHandle, leaseTtlMs, identifier }];
    },
    queue: (key, clusterMs, limit) =>
      holdOf(state, key) ? [] : queues.waiters(key, clusterMs, limit),
    counts() {
      const { held, waiters } = queues.counts();
      const acquired = state.leasedCount(NAMED_HOLDS) + state.leasedCount(KEY_HOLDS);
      return { held: held + acquired - semaphores.keys.size, waiters };
    },
    countsAt({ keyspace, location }) {
      const record = state.get(keyspace === NAMED_HOLDS.id ? NAMED_HOLDS : KEY_HOLDS, location);
      return { held: holderOf(record) ? 1 : 0, waiters: 0 };
    },
    releaseCommand(key, tokens, by, reason) {
      const release = holdOf(state, key)
        ? new ForcedRelease(
            tokens.map((token) => ({ key, token })),
            by,
            reason,
          )
        : queues.forcedRelease(key, tokens, by, reason);
      return encodeForcedRelease(ProcedureId.ForcedRelease, release);
    },
    placeOf(key) {
      const [{ id }, location] = holdPlaceOf(key);
      return { keyspace: id, location };
    },
  };
}
