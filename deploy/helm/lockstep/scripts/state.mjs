// Whether the cluster has formed. Two objects record it, so that one of them may be lost.
import { containerOf, getPods, load, request, store } from './kubernetes.mjs';
import { clusterOf, INITIAL, NAME, POSSIBLE } from './members.mjs';

const FORMED = 'lockstep/formed';

/** @type {() => Promise<boolean>} */
export async function hasFormed() {
  const state = await load('ConfigMap', `${NAME}-state`);
  if ((await load('Secret', `${NAME}-member`))?.metadata.annotations?.[FORMED]) return true;
  // That Secret belongs to a cluster that was installed without the chart.
  if (await load('Secret', `${NAME}-0`)) return true;
  if (state) return state.data?.LOCKSTEP_INITIAL_CLUSTER_STATE !== 'new';
  // No container starts without the ConfigMap, so it was deleted if one has run.
  return (await getPods(POSSIBLE)).some((pod) => containerOf(pod)?.containerID);
}

/**
 * A member that starts with `existing` can only join a cluster, whatever its volume holds.
 * @type {(state: 'new' | 'existing') => Promise<void>}
 */
export async function recordState(state) {
  await store('ConfigMap', `${NAME}-state`, {
    data: {
      LOCKSTEP_INITIAL_CLUSTER_STATE: state,
      LOCKSTEP_INITIAL_CLUSTER: clusterOf(state === 'new' ? INITIAL : POSSIBLE),
    },
  });
  if (state === 'new') return;
  // With its own field manager, this request and a renewal keep each other's fields.
  await request('PATCH', `secrets/${NAME}-member?fieldManager=lockstep-state&force=true`, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: `${NAME}-member`, annotations: { [FORMED]: 'true' } },
  });
}
