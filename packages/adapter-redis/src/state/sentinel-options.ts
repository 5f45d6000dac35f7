import { SINCE } from '@lockstep/model';
import type { ClusterOption } from '@lockstep/state-machine';

/**
 * Off by default, because it changes what working programs see. Some check that a Sentinel's ROLE
 * is `sentinel`, and a client that only prefers replicas would come to depend on every member.
 */
export const sentinelReplicas: ClusterOption<boolean> = {
  name: 'redis-sentinel-replicas',
  default: false,
  doc: 'Sentinel names the other members as replicas, for clients that read only from replicas.',
  since: SINCE.redisSentinelReplicas,
};
