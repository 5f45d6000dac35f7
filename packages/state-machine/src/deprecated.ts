// Former names of exports.
export {
  /** @deprecated Use `lockPlaceAt`. */
  lockPlaceAt as spotAtKey,
} from './bridge/queue.ts';
export type {
  /** @deprecated Use `AdapterEvent`. */
  AdapterEvent as DoorEvent,
  /** @deprecated Use `CheckpointSink`. */
  CheckpointSink as ImageSink,
} from './contract.ts';
export {
  /** @deprecated Use `REQUESTS_PER_OWNER_MAX`. */
  REQUESTS_PER_OWNER_MAX as REQUESTS_PER_PLACE_MAX,
} from './lock/lock-table.ts';
export {
  /** @deprecated Use `CHECKPOINT_FORMAT`. */
  CHECKPOINT_FORMAT as IMAGE_FORMAT,
} from './store/store.ts';
export {
  /** @deprecated Use `encodeForceNewCluster`. */
  encodeForceNewCluster as encodeRefound,
  /** @deprecated Use `ForceNewCluster`. */
  type ForceNewCluster as Refound,
} from './system/force-new-cluster.ts';
export {
  /** @deprecated Use `RESTORE_STEP_REVISIONS`. */
  RESTORE_STEP_REVISIONS as REFOUND_REVISIONS,
} from './system/revision-floor.ts';
