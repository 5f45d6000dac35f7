import { redisAdapter } from '@lockstep/adapter-redis';
import { type AnyKeyspace, type StateView, VERSIONS } from '@lockstep/state-machine';
import type { Registration } from './registration.ts';

/** The protocols whose data a copy of the state has. */
export const usedProtocols = (
  state: StateView,
  protocols: readonly Registration['adapter'][],
): string[] => protocols.filter((one) => isUsed(state, one)).map(({ name }) => name);

/** Deleted keys count too, because the state can keep their earlier values. */
function isUsed(state: StateView, { name, extension }: Registration['adapter']): boolean {
  return (
    extension.keyspaces.some((one) => hasData(state, one)) ||
    extension.leaseKinds?.some(({ kind }) => state.leaseCount(kind) > 0) ||
    (name === redisAdapter.name && hasFences(state)) ||
    hasTrackedVersions(state, extension.keyspaces)
  );
}

/** A new cluster's first revision and a restore both set the last revision of every keyspace. */
const hasData = (state: StateView, keyspace: AnyKeyspace): boolean =>
  state.lastRevision(keyspace) > state.lastJump ||
  state.size(keyspace) + state.lockCounts(keyspace).waiters > 0 ||
  (keyspace.history && state.historyRevision(keyspace, 1) > 0);

/** These outlast their keys and a restore. */
function hasTrackedVersions(state: StateView, keyspaces: readonly AnyKeyspace[]): boolean {
  const ids = new Set(keyspaces.map(({ id }) => id));
  for (const [, { value }] of state.eachRecord(VERSIONS)) if (ids.has(value.keyspace)) return true;
  return false;
}

/** Redis's fences are in no keyspace. */
function hasFences(state: StateView): boolean {
  let isFound = false;
  state.fences(() => {
    isFound = true;
    return false;
  });
  return isFound;
}
