export { isRedisOpen } from './acl/user-table.ts';
export { redisAdapter } from './adapter.ts';
export { commandTable } from './commands/command-table.ts';
export { type RedisDoor, type RedisDoorOptions, startRedisDoor } from './listener.ts';
export { listRedisLocks } from './procedures/lock-inspector.ts';
export {
  encodeEndConnection,
  encodeTransaction,
  encodeWords,
  redisExtension,
} from './procedures/procedures.ts';
export { RedisDoorCore } from './session/door.ts';
export { redisKeyspaces, scriptKeyspace } from './state/keyspaces.ts';
export {
  DOOR as REDIS_DOOR,
  notifyKeyspaceEvents,
  type RedisDoorEvent,
} from './state/notification.ts';
export { REDLOCK_INSTANCES_MAX } from './state/redlock.ts';
export type { RedisValue } from './state/value.ts';
