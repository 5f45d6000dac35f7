export { zookeeperAdapter } from './adapter.ts';
export { FOUR_LETTER_WORDS } from './admin/four-letter.ts';
export { ZookeeperServer } from './core.ts';
export {
  startZookeeperServer,
  type ZookeeperServerHandle,
} from './listener.ts';
export type { AuthenticationOptions } from './local/authentication.ts';
export { Distribution } from './local/distribution.ts';
export { listZookeeperLocks } from './local/locks/inspector.ts';
export { ReplicationMeasures } from './local/replication-measures.ts';
export type { SaslExchange, SaslStep } from './local/sasl.ts';
export {
  type ClientAuth,
  DEFAULT_WORDS,
  type HostPort,
  resolveSettings,
  type ZookeeperServerOptions,
} from './local/settings.ts';
export * from './migration/index.ts';
export { changeCommand, multiCommand } from './procedures/changes.ts';
export { zookeeperExtension } from './procedures/extension.ts';
export {
  attachSession,
  attachSessionCommand,
  closeSessionCommand,
  openSessionCommand,
  type SessionResult,
} from './procedures/sessions.ts';
export { encodeIdentities, OPEN_ACL } from './state/acl.ts';
export type { Ensemble } from './state/cluster-config.ts';
export { ZOOKEEPER_PROTOCOL, type ZookeeperEvent } from './state/events.ts';
export { formatZxid } from './state/imported-node.ts';
export type { TreeOperation } from './state/operations.ts';
export { enforceQuota } from './state/quotas.ts';
export {
  childrenIndex,
  NodeMode,
  nodeCount,
  type TreeValue,
  ZOOKEEPER_KEYSPACE,
} from './state/tree.ts';
export { ErrorCode } from './wire/errors.ts';
export { AddWatchMode, EventType, OpCode, Xid } from './wire/opcodes.ts';
export { isWildcard, parseServer, parseServerId, type ServerLine } from './wire/server-line.ts';
