import type { Adapter } from '@lockstep/replica';
import type { RedisDoorOptions } from './listener.ts';
import { startRedisDoor } from './listener.ts';
import { nameRedisLease, redisKeyStores } from './procedures/key-store.ts';
import { redisLocks } from './procedures/lock-inspector.ts';
import { redisExtension } from './procedures/procedures.ts';
import { countConnectionLeases } from './state/subscription-table.ts';

export const redisAdapter: Adapter<RedisDoorOptions> = {
  name: 'redis',
  extension: redisExtension,
  keys: redisKeyStores,
  nameLease: nameRedisLease,
  countLeases: countConnectionLeases,
  open: startRedisDoor,
  ...redisLocks,
};
