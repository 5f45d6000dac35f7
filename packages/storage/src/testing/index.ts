export { type CheckpointFixture, runCheckpointStoreSuite } from './checkpoint-store-suite.ts';
export { openLevelLog } from './level-log.ts';
export type { LogFixture, TestFramework } from './log-driver.ts';
export { runLogStoreSuite } from './log-store-suite.ts';
export {
  MemoryCheckpointDirectory,
  MemoryCheckpointDisk,
  MemoryCheckpointStore,
} from './memory-checkpoint-store.ts';
export { type FileOperation, MemoryDisk, MemoryFileSystem } from './memory-file-system.ts';
export { MemoryLogContents, openMemoryLog } from './memory-log-store.ts';
