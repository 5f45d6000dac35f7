// For Lockstep's own packages. These names can change in any release.

export { CHANGED_MEANWHILE, type Condition, encodeAnnotation } from './changes/annotation.ts';
export {
  differencesOf,
  hasSameAccess,
  type TrackedKeyspaces,
  trackedKeyspaces,
} from './changes/differences.ts';
export { type Erased, encodeErase } from './changes/erase.ts';
export { agedUntil, Cause, gapUntil } from './changes/gaps.ts';
export { periodsOf } from './changes/periods.ts';
export { keepsVersions } from './changes/recorder.ts';
export { isUnder, type KeyScope, overlaps } from './changes/scope.ts';
export { decodeSides, type Side, type Sides, withoutValues } from './changes/sides.ts';
export {
  changesTracking,
  encodeTrack,
  PREFIX_BYTES_MAX,
  TRACKED_MAX,
  trackedOf,
} from './changes/tracked.ts';
export { concerns, VERSIONS, type Version, versionId } from './changes/versions.ts';
export type { Setting } from './contract/setting.ts';
export type { ApplyStep } from './contract/step.ts';
export { lastRenewalOf } from './lease/renewal.ts';
export { KeyTable } from './records/key-table.ts';
export { MEMORY_COST } from './records/memory-cost.ts';
export { OrderedMap } from './records/ordered-map.ts';
export { RECORD_OVERHEAD_BYTES } from './records/record.ts';
export { failedStepOf } from './steps.ts';
export { liveBytesMax, memoryLimitOf } from './store/capacity.ts';
export {
  compactAutomatically,
  compactedChanges,
  oldBytesPerFreeByte,
} from './store/history-room.ts';
export {
  BACKUP_EXPECTED_OPTION,
  LATE_REQUEST_AGE_OPTION,
  LATE_REQUESTS_OPTION,
} from './store/option-table.ts';
export { keysAtMost } from './store/range-size.ts';
export { COMMAND_PARTS, encodePart } from './system/command-parts.ts';
export { encodeImportHistory, type ImportedVersion } from './system/import-history.ts';
export { timeOfFloor } from './system/revision-floor.ts';
export { dueUndoneRecord, isInherited, undoneUntil } from './system/undone.ts';
export type { Pressure } from './tenancy/account.ts';
export {
  boundsShares,
  cacheBytesMax,
  chargeToLease,
  isTight,
  keyspaceMemory,
  notePressure,
  pressuresOf,
  unclaimedBytes,
} from './tenancy/shares.ts';
export { OutOfSpace } from './transaction/growth.ts';
export { ALL_MEMBERS, confirmKey, mark } from './transaction/late/marks.ts';
export { leavesHole } from './transaction/late/overtaking.ts';
export { markOverwrite } from './transaction/late/overwrites.ts';
export { type Protector, protect } from './transaction/late/protection.ts';
