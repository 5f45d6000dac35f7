// A cluster that took etcd's place reports etcd's cluster id, so that running clients see the same
// cluster. Its members still know each other by an id of their own. Both are in an option that no
// extension declares. A later restore changes the own id, and so ends this.
import type { ClusterOption, StateView } from '@lockstep/state-machine';

export const FORMER_CLUSTER: ClusterOption<string> = {
  name: 'etcd/former-cluster',
  default: '',
  doc: "This cluster's id and that of the etcd cluster that it replaced, in decimal.",
};

let recentText = '';
let recentIds: readonly bigint[] = [];

/** Every reply calls this, so the last result is cached. */
export function formerClusterId(state: StateView): bigint | undefined {
  const text = state.option(FORMER_CLUSTER);
  if (text === '') return undefined;
  if (text !== recentText) [recentText, recentIds] = [text, text.split(' ').map(BigInt)];
  return recentIds[0] === state.clusterId ? recentIds[1] : undefined;
}
