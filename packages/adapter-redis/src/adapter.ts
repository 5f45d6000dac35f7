import type { Adapter } from '@lockstep/replica';
import type { RedisServerOptions } from './listener.ts';
import { startRedisServer } from './listener.ts';
import { redisLocks } from './local/locks/inspector.ts';
import { nameRedisLease, redisKeyStores } from './procedures/key-store.ts';
import { redisExtension } from './procedures/procedures.ts';
import { countConnectionLeases } from './state/subscription-table.ts';

export const redisAdapter: Adapter<RedisServerOptions> = {
  name: 'redis',
  extension: redisExtension,
  keys: redisKeyStores,
  nameLease: nameRedisLease,
  countLeases: countConnectionLeases,
  enforcesTenants: true,
  open: startRedisServer,
  ...redisLocks,
};
