import { SINCE } from '@lockstep/model/internal';
import type { ClusterOption } from '@lockstep/state-machine';

export const idleTimeout: ClusterOption<number> = {
  name: 'redis-timeout',
  default: 0,
  doc: 'Seconds after which an idle Redis connection is closed. 0 keeps it open.',
  min: 0,
  max: 2 ** 31 - 1,
  since: SINCE.redisIdleTimeout,
};
