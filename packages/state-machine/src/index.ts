export { FEATURE_LEVEL, FEATURE_LEVEL_OLDEST } from '@lockstep/model/internal';
export { Allowance, allowancesOf, encodeAllow } from './bridge/allowances.ts';
export {
  BINDINGS as BRIDGE_BINDINGS,
  type BoundPlace,
  type BridgedLock,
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
export { readMetaRow } from './checkpoint/checkpoint-loader.ts';
export { readVersionRow, type VersionRow } from './checkpoint/version-row.ts';
export * from './contract.ts';
export * from './deprecated.ts';
export { listLeaseKeys, listLeases } from './lease/lease-listing.ts';
export { closeLock, isClosed } from './lock/closed-lock.ts';
export * from './lock/forced-release.ts';
export { outliveLease } from './lock/lock-lifetimes.ts';
export {
  type AcquireOutcome,
  type AcquireRequest,
  acquireLock,
  cancelLockWaiters,
  extendLock,
  forceLock,
  isOwner,
  type LockInfo,
  lockInfo,
  lockQueue,
  mayTake,
  REQUESTS_PER_OWNER_MAX,
  type ReleaseOutcome,
  releaseLock,
} from './lock/lock-table.ts';
export type { LockGrant } from './lock/lock-waiter.ts';
export { createStateMachine } from './machine.ts';
export { CHECK_BYTES, Table } from './records/checkpoint-rows.ts';
export { LOCK_WAITER_KIND, type LockClaim, type Sender } from './records/lock-claim.ts';
export { recordMemory } from './records/memory-cost.ts';
export { RECORD_OVERHEAD_BYTES, storedText, withValue } from './records/record.ts';
export { type LevelHold, levelError, levelHold } from './store/level-hold.ts';
export { acceptedValues, acceptsOption } from './store/option-range.ts';
export {
  ELECTION_TIMEOUT_OPTION,
  LOCK_BARGING_OPTION,
  PREFERRED_LEADERS_OPTION,
  QUOTA_OPTION,
  TRANSACTION_STEPS_OPTION,
} from './store/option-table.ts';
export { CHECKPOINT_FORMAT } from './store/store.ts';
export { encodeForceNewCluster, type ForceNewCluster } from './system/force-new-cluster.ts';
export { encodeHello, type Hello, type HelloOutcome } from './system/hello.ts';
export { encodeImport, type ImportedRecord } from './system/import.ts';
export {
  type AddMember,
  encodeAddMember,
  encodeRemoveMember,
  encodeUpdateMember,
  type MembershipOutcome,
  type UpdateMember,
} from './system/membership.ts';
export {
  addRefusal,
  hasStarted,
  LEARNERS_MAX,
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
  encodeInitialFeatureLevel,
  encodeRaiseFeatureLevel,
  encodeReleaseWaiter,
  encodeSeedOption,
  encodeSetOption,
  type SetOptionOutcome,
} from './system/procedures.ts';
export { encodeRestored, type RestoredCluster } from './system/restored.ts';
export {
  FLOOR_REVISIONS_PER_SECOND,
  RESTORE_STEP_REVISIONS,
  REVISION_PRINTABLE_MAX,
  type RevisionFloor,
  revisionFloor,
} from './system/revision-floor.ts';
