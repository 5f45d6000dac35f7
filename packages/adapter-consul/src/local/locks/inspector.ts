import { type ByteString, NO_LEASE, toByteString } from '@lockstep/model';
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
import { ENTRIES, type Hold, KEY_HOLDS, NAMED_HOLDS, SESSIONS } from '../../state/keyspaces.ts';
import { heldKeyAt, holdOf, holdPlaceOf, MIRROR_SESSION } from '../../state/locks/recognize.ts';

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

const IDENTIFIER_BYTES_MAX = 256;

/** Recipes put their host or id into the key's value. Without one, the session's name is used. */
function identifierOf(
  state: StateView,
  key: ByteString,
  session: ByteString,
): ByteString | undefined {
  const value = toByteString(
    state.get(ENTRIES, key)!.value.value.subarray(0, IDENTIFIER_BYTES_MAX),
  );
  return (
    value || state.get(SESSIONS, session)!.value.name.slice(0, IDENTIFIER_BYTES_MAX) || undefined
  );
}

const holderOf = (record: LiveRecord | undefined): LiveRecord<Hold> | undefined =>
  record?.lease ? (record as LiveRecord<Hold>) : undefined;

export function inspectConsulLocks(state: StateView, observer: LockObserver): LockInspector {
  return {
    applied(transaction) {
      for (const event of transaction.events) {
        if (event.kind !== 'change') continue;
        if (event.keyspace !== NAMED_HOLDS && event.keyspace !== KEY_HOLDS) continue;
        const key = heldKeyAt(event.keyspace, event.key);
        const [before, after] = [holderOf(event.previous), holderOf(event.record)];
        if (before === undefined && after === undefined) observer.changed(key);
        else if (before === undefined) observer.granted(key, after!.value.session, after!.token, 0);
        else if (after === undefined) {
          const ending = commonEnding(transaction) ?? endingOf(transaction.args);
          const { session, since } = before.value;
          observer.ended(key, session, before.token, transaction.time - since, ending);
        }
      }
    },

    keys: () => heldKeys(state),
    summary: (key, clusterMs) => summaryOf(state, key, clusterMs),
    holders(key, clusterMs) {
      const summary = summaryOf(state, key, clusterMs);
      if (summary === undefined) return [];
      const { owner, token, leaseMsLeft } = summary;
      const hold = holdOf(state, key)!;
      const party = { owner, token, ageMs: Math.max(0, clusterMs - hold.value.since), leaseMsLeft };
      const lease = state.lease(hold.lease);
      if (lease === undefined) return [party];
      const [leaseHandle, leaseTtlMs] = [lease.handle, lease.ttlMs || undefined];
      const identifier = identifierOf(state, key, owner);
      return [{ ...party, lease: owner, leaseHandle, leaseTtlMs, identifier }];
    },
    queue: () => [],
    counts: () => ({
      held: state.leasedCount(NAMED_HOLDS) + state.leasedCount(KEY_HOLDS),
      waiters: 0,
    }),
    countsAt({ keyspace, location }) {
      const record = state.get(keyspace === NAMED_HOLDS.id ? NAMED_HOLDS : KEY_HOLDS, location);
      return { held: holderOf(record) ? 1 : 0, waiters: 0 };
    },
    releaseCommand(key, tokens, by, reason) {
      const holders = tokens.map((token) => ({ key, token }));
      return encodeForcedRelease(ProcedureId.ForcedRelease, new ForcedRelease(holders, by, reason));
    },
    placeOf(key) {
      const [{ id }, location] = holdPlaceOf(key);
      return { keyspace: id, location };
    },
  };
}
