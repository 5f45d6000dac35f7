import { runWhole } from '@lockstep/model';
import { type Adapter, inspectedLocks } from '@lockstep/replica';
import type { LockRow, StateReader, StateView } from '@lockstep/state-machine';
import { commandTable } from './commands/command-table.ts';
import type { RedisServerOptions } from './listener.ts';
import { startRedisServer } from './listener.ts';
import { RedisLockInspector } from './local/locks/inspector.ts';
import { nameRedisLease, redisKeyStores } from './procedures/key-store.ts';
import { redisExtension } from './procedures/procedures.ts';
import { countConnectionLeases } from './state/subscription-table.ts';

const redisLocks = inspectedLocks(
  'redis',
  (state, observer) => new RedisLockInspector(commandTable, state, observer),
);

/** The locks and expiring strings of all databases, by name. `times` come with a read index. */
export const listRedisLocks = (
  state: StateReader,
  times: { readonly clusterMs: number },
): LockRow[] =>
  // The inspector needs no more than a reader.
  runWhole(redisLocks.listLocks(state as StateView, times.clusterMs));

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
