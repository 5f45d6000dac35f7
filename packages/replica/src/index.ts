export type { Adapter, ClientCounts, OpenAdapter } from './adapter.ts';
export { BACKUP_HEAD, backupBytes, readBackup } from './backup/backup-file.ts';
export { Founding } from './backup/founding.ts';
export { type Refounded, type RefoundOptions, refound } from './backup/refound.ts';
export { type Founders, type Restored, type RestoreOptions, restore } from './backup/restore.ts';
export * from './contract.ts';
export { readConfiguration } from './image/configuration-format.ts';
export { ImageChanges } from './image/image-changes.ts';
export type { KeyContent, KeyRefusal, KeyStore, KeyWrite, LeaseName } from './key-store.ts';
export * from './locks/inspector.ts';
export * from './locks/lock-queues.ts';
export { auditMembership, memberName } from './membership/member-names.ts';
export {
  type ChangeRefusal,
  changeMembership,
  isPeerAddress,
  type MembershipChange,
  type MembershipResult,
  newEtcdId,
} from './membership/membership-change.ts';
export { isLedByAnother, levelRefusal, peerRefusal } from './membership/peer-identity.ts';
export {
  DEFAULT_TUNING,
  type MemberDirectory,
  type ReplicaOptions,
  type RestoredStart,
  type Tuning,
} from './options.ts';
export { POSITION, type Position, readPosition } from './recovery/position-message.ts';
export { type MemberReplica, openReplica } from './replica.ts';
export { LATENCY_BOUNDS_MS, NOT_TIMED, RequestMeter } from './request-meter.ts';
export { LocalImage } from './testing/local-image.ts';
export {
  createLocalReplica,
  type LocalReplica,
  type LocalReplicaOptions,
} from './testing/local-replica.ts';
