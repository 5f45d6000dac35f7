export { FEATURE_LEVEL, FEATURE_LEVEL_OLDEST } from '@lockstep/model';
export { failedStepOf } from './apply/steps.ts';
export { Allowance, allowancesOf, encodeAllow } from './bridge/allowances.ts';
export {
  BINDINGS as BRIDGE_BINDINGS,
  type BoundPlace,
  bindingIndex,
  bridgedLock,
  hasBindings,
  hasStrictBindings,
} from './bridge/bindings.ts';
export { isClosedAt } from './bridge/delays.ts';
export {
  type Binding,
  type BindOutcome,
  BRIDGE_LIMITS,
  bindingsOf,
  bridgeForcedRelease,
  checkBinding,
  encodeBind,
  encodeUnbind,
  locationsOf,
} from './bridge/procedures.ts';
export {
  type BridgeContender,
  contendersOf,
  isMirrorKey,
  lockPlaceAt,
  parseQueueKey,
  QUEUE as BRIDGE_QUEUE,
  queuedNames,
  Role as BridgeRole,
} from './bridge/queue.ts';
export { BRIDGED_OWNER_BYTES_MAX, TURN_MS_OPTION } from './bridge/queue-writes.ts';
export {
  Cause as BridgeCause,
  NAME_BYTES_MAX as REFUSED_NAME_BYTES_MAX,
} from './bridge/refusals.ts';
export { POLLERS_MAX as BRIDGE_POLLERS_MAX } from './bridge/turns.ts';
export { useLastsMs, useLeftMs } from './bridge/users.ts';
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
export { isUnder, type KeyScope } from './changes/scope.ts';
export { decodeSides, type Side, type Sides, withoutValues } from './changes/sides.ts';
export {
  changesTracking,
  encodeTrack,
  PREFIX_BYTES_MAX,
  TRACKED_MAX,
  trackedOf,
} from './changes/tracked.ts';
export { concerns, VERSIONS, type Version, versionId } from './changes/versions.ts';
export { readMetaRow } from './checkpoint/checkpoint-loader.ts';
export { readVersionRow, type VersionRow } from './checkpoint/version-row.ts';
export type { Setting } from './contract/setting.ts';
export type { ApplyStep } from './contract/step.ts';
export * from './contract.ts';
export { JOINT_ENDED } from './joint/joint-writes.ts';
export { acquireAtQueue, JOINT_TTL_MS, planJoint } from './joint/plan.ts';
export { isTied, jointHoldAt, TIES as JOINT_TIES } from './joint/ties.ts';
export { listLeaseKeys, listLeases } from './lease/lease-listing.ts';
export { lastRenewalOf } from './lease/renewal.ts';
export { closeLock, isClosed } from './lock/closed-lock.ts';
export * from './lock/forced-release.ts';
export { outliveLease } from './lock/lock-lifetimes.ts';
export {
  acquireLock,
  cancelLockWaiters,
  extendLock,
  forceLock,
  isOwner,
  lockInfo,
  lockQueue,
  mayTake,
  REQUESTS_PER_OWNER_MAX,
  releaseLock,
} from './lock/lock-table.ts';
export type { LockGrant } from './lock/lock-waiter.ts';
export { createStateMachine } from './machine.ts';
export { CHECK_BYTES, Table } from './records/checkpoint-rows.ts';
export { KeyTable } from './records/key-table.ts';
export { LOCK_WAITER_KIND, type Sender } from './records/lock-claim.ts';
export { MEMORY_COST, recordMemory } from './records/memory-cost.ts';
export { OrderedMap } from './records/ordered-map.ts';
export {
  RECORD_OVERHEAD_BYTES,
  storedText,
  withValue,
} from './records/record.ts';
export { liveBytesMax, memoryLimitOf } from './store/capacity.ts';
export { HASH_CHECK_ENTRIES } from './store/hash-ring.ts';
export { type LevelHold, levelError, levelHold } from './store/level-hold.ts';
export { acceptedValues, acceptsOption } from './store/option-range.ts';
export {
  BACKUP_EXPECTED_OPTION,
  ELECTION_TIMEOUT_OPTION,
  LATE_REQUEST_AGE_OPTION,
  LATE_REQUESTS_OPTION,
  LOCK_BARGING_OPTION,
  PREFERRED_LEADERS_OPTION,
  QUOTA_OPTION,
  TRANSACTION_STEPS_OPTION,
} from './store/option-table.ts';
export { keysAtMost } from './store/range-size.ts';
export { COMMAND_PARTS, encodePart } from './system/command-parts.ts';
export { encodeForceNewCluster } from './system/force-new-cluster.ts';
export { encodeHello, type HelloOutcome } from './system/hello.ts';
export { encodeImport, type ImportedRecord } from './system/import.ts';
export { encodeImportHistory, type ImportedVersion } from './system/import-history.ts';
export {
  encodeAddMember,
  encodeRemoveMember,
  encodeUpdateMember,
  type MembershipOutcome,
} from './system/membership.ts';
export {
  addRefusal,
  hasStarted,
  type MembershipRefusal,
  OBSERVERS_MAX,
  promoteRefusal,
  removeRefusal,
  updateRefusal,
} from './system/membership-rules.ts';
export { encodeSetMemoryLimit } from './system/memory-limit.ts';
export { encodePeerAddressHint } from './system/peer-address-hint.ts';
export {
  encodeAdvanceRevision,
  encodeCheckHash,
  encodeForcedFeatureLevel,
  encodeInitialFeatureLevel,
  encodeRaiseFeatureLevel,
  encodeReleaseWaiter,
  encodeSeedOption,
  encodeSetOption,
  type SetOptionOutcome,
} from './system/procedures.ts';
export { encodeRestored } from './system/restored.ts';
export {
  FLOOR_REVISIONS_PER_SECOND,
  RESTORE_STEP_REVISIONS,
  REVISION_PRINTABLE_MAX,
  type RevisionFloor,
  revisionFloor,
  timeOfFloor,
} from './system/revision-floor.ts';
export { dueUndoneRecord, isInherited, lastRestored, undoneUntil } from './system/undone.ts';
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
