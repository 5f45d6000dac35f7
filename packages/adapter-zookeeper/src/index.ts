export { encodeIdentities, OPEN_ACL } from './acl.ts';
export type { AuthenticationOptions } from './authentication.ts';
export { Distribution } from './distribution.ts';
export { Door as ZooKeeperDoorCore } from './door.ts';
export { ErrorCode } from './errors.ts';
export { DOOR as ZOOKEEPER_DOOR, type DoorPayload } from './events.ts';
export { zookeeperExtension } from './extension.ts';
export { FOUR_LETTER_WORDS } from './four-letter.ts';
export { FrameAssembler } from './frame-assembler.ts';
export { FrameWriter, JuteReader } from './jute.ts';
export { type DoorCounts, startZookeeperDoor, type ZooKeeperDoor } from './listener.ts';
export { listZookeeperLocks, type RecipeRow } from './locks.ts';
export { AddWatchMode, EventType, OpCode, Xid } from './opcodes.ts';
export type { OperationResult, TreeOperation } from './operations.ts';
export { changeCommand, multiCommand } from './procedures/changes.ts';
export {
  attachSession,
  attachSessionCommand,
  closeSessionCommand,
  openSessionCommand,
  type SessionResult,
} from './procedures/sessions.ts';
export { enforceQuota } from './quotas.ts';
export { ReplicationMeasures } from './replication-measures.ts';
export { type HostPort, resolveSettings, type ZooKeeperDoorOptions } from './settings.ts';
export { NodeMode, type TreeValue, ZOOKEEPER_KEYSPACE } from './tree.ts';
