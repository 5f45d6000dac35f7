// Former names of exports.
export {
  /** @deprecated Use `BootstrapCheckpoint`. */
  BootstrapCheckpoint as Founding,
} from './backup/bootstrap-checkpoint.ts';
export {
  /** @deprecated Use `ForcedCluster`. */
  type ForcedCluster as Refounded,
  /** @deprecated Use `ForceNewClusterOptions`. */
  type ForceNewClusterOptions as RefoundOptions,
  /** @deprecated Use `forceNewCluster`. */
  forceNewCluster as refound,
} from './backup/force-new-cluster.ts';
export type {
  /** @deprecated Use `InitialMembers`. */
  InitialMembers as Founders,
} from './backup/restore.ts';
export {
  /** @deprecated Use `CheckpointChanges`. */
  CheckpointChanges as ImageChanges,
} from './checkpoint/checkpoint-changes.ts';
export type {
  /** @deprecated Use `ReadIndexWaiter`. */
  ReadIndexWaiter as BarrierWaiter,
} from './contract.ts';
export {
  /** @deprecated Use `LocalCheckpoint`. */
  LocalCheckpoint as LocalImage,
} from './testing/local-checkpoint.ts';
