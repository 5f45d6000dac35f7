export { hasRedisGuests, hasRedisUsers, isRedisOpen } from './acl/user-table.ts';
export { listRedisLocks, redisAdapter } from './adapter.ts';
export { commandTable } from './commands/command-table.ts';
export { type RedisServerHandle, type RedisServerOptions, startRedisServer } from './listener.ts';
export * from './migration/index.ts';
export { encodeEndConnection, encodeTransaction, encodeWords } from './procedures/encoding.ts';
export { redisExtension } from './procedures/procedures.ts';
export { RedisServer } from './session/server.ts';
export { redisKeyspaces, scriptKeyspace } from './state/keyspaces.ts';
export {
  REDIS_PROTOCOL,
  type RedisEvent,
} from './state/notification.ts';
export { REDLOCK_INSTANCES_MAX } from './state/redlock.ts';
export type { RedisValue } from './state/value.ts';
