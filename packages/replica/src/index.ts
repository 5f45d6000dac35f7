export type { Adapter, ClientCounts, OpenAdapter } from './adapter.ts';
export { BACKUP_HEAD, backupBytes, readBackup } from './backup/backup-file.ts';
export { BootstrapCheckpoint, onlyVoters } from './backup/bootstrap-checkpoint.ts';
export {
  type ForcedCluster,
  forceNewCluster,
} from './backup/force-new-cluster.ts';
export {
  type Restored,
  restore,
} from './backup/restore.ts';
export { readConfiguration } from './checkpoint/configuration-format.ts';
export type { Client, ClientDescription, Connection, Flow } from './clients/client.ts';
export { Clients } from './clients/clients.ts';
export * from './contract.ts';
export type { CreateEngine, Engine } from './engine.ts';
export type {
  KeyContent,
  KeyStore,
  KeyWrite,
  LeaseName,
  Setting,
  Settings,
  SettingWrite,
} from './key-store.ts';
export * from './locks/inspector.ts';
export { keyBytes, keyText } from './locks/key-text.ts';
export { rememberedTexts } from './locks/lease-texts.ts';
export type * from './locks/lock-journal.ts';
export * from './locks/lock-queues.ts';
export { inspectedLocks, lockRowOf } from './locks/lock-rows.ts';
export { RefusedAttempts, type UnqueuedWaiter } from './locks/unqueued-waiters.ts';
export type { FollowedLog, LogFollower } from './log/log-follower.ts';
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
export type {
  MemberDirectory,
  ReplicaOptions,
  RestoredStart,
  Tuning,
} from './options.ts';
export { caughtUp, submitted } from './promises.ts';
export { POSITION, type Position, readPosition } from './recovery/position-message.ts';
export { type MemberReplica, openReplica } from './replica.ts';
export { LATENCY_BOUNDS_MS, NOT_TIMED, RequestMeter } from './request-meter.ts';
export { backgroundSink } from './requests/subscribers.ts';
export type { Estimate } from './scheduler/demand.ts';
export type { Task } from './scheduler/tasks.ts';
/** @public */
export { LocalCheckpoint } from './testing/local-checkpoint.ts';
/** @public */
export {
  createLocalReplica,
  type LocalReplica,
  type LocalReplicaOptions,
} from './testing/local-replica.ts';
