export { type ImageFixture, runImageStoreSuite } from './image-store-suite.ts';
export { openLevelLog } from './level-log.ts';
export type { LogFixture, TestFramework } from './log-driver.ts';
export { runLogStoreSuite } from './log-store-suite.ts';
export { type FileOperation, MemoryDisk, MemoryFileSystem } from './memory-file-system.ts';
export {
  MemoryImageDirectory,
  MemoryImageDisk,
  MemoryImageStore,
} from './memory-image-store.ts';
export { MemoryLogContents, openMemoryLog } from './memory-log-store.ts';
