export * from './contract.ts';
export { DataDirectory, type DataIdentity } from './data-directory.ts';
export { lockDirectory } from './directory-lock.ts';
export { makeDurableDirectory, syncName } from './durable-names.ts';
export { RESTORE_MARKER, refuseIncomplete } from './incomplete-directory.ts';
export { LevelCheckpointDirectory, type LevelOptions } from './level-checkpoint-directory.ts';
export { LevelCheckpointStore } from './level-checkpoint-store.ts';
export { NodeFileSystem } from './node-file-system.ts';
export { CHECKPOINT_DAMAGED } from './promise-edge.ts';
export {
  type CheckpointFixture,
  runCheckpointStoreSuite,
} from './testing/checkpoint-store-suite.ts';
export { openLevelLog } from './testing/level-log.ts';
export type { LogFixture, TestFramework } from './testing/log-driver.ts';
export { runLogStoreSuite } from './testing/log-store-suite.ts';
export {
  MemoryCheckpointDirectory,
  MemoryCheckpointDisk,
  MemoryCheckpointStore,
} from './testing/memory-checkpoint-store.ts';
export { type FileOperation, MemoryDisk, MemoryFileSystem } from './testing/memory-file-system.ts';
export { MemoryLogContents, openMemoryLog } from './testing/memory-log-store.ts';
export { openWal, type WalOptions } from './wal/open-wal.ts';
