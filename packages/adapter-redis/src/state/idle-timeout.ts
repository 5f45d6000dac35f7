import { SINCE } from '@lockstep/model';
import type { ClusterOption } from '@lockstep/state-machine';

export const idleTimeout: ClusterOption<number> = {
  name: 'redis-timeout',
  default: 0,
  doc: 'Seconds after which an idle Redis connection is closed. 0 keeps it open.',
  min: 0,
  max: 2 ** 31 - 1,
  since: SINCE.redisIdleTimeout,
};

export const keepAlive: ClusterOption<number> = {
  name: 'redis-tcp-keepalive',
  default: 300,
  doc:
    'Seconds after which a silent Redis client is probed; at most 30 if it waits or has a ' +
    '`SESSION` lock. 0 never probes.',
  min: 0,
  // Linux accepts no more.
  max: 32_767,
  since: SINCE.redisStoredKeepAlive,
};
