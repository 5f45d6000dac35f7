// Former names of exports.
import { SINCE } from '@lockstep/model/internal';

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
  /** @deprecated Use `NameMap` of `@lockstep/model`. */
  PartedMap,
} from './records/parted-map.ts';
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

export const BRIDGE_LEVEL: number = SINCE.bridges;
export const STRICT_BRIDGE_LEVEL: number = SINCE.strictBridges;
export const ENSEMBLE_LEVEL: number = SINCE.observers;
export const FORCED_RELEASE_LEVEL: number = SINCE.forcedRelease;
export const INITIAL_LEVEL_SINCE: number = SINCE.initialLevel;
export const LATE_REQUESTS_LEVEL: number = SINCE.lockLifetimes;
export const MEMBERSHIP_LEVEL: number = SINCE.membership;
export const MEMORY_LIMIT_LEVEL: number = SINCE.memoryLimit;
export const TENANTS_LEVEL: number = SINCE.tenants;
