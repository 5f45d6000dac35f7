export * from './contract.ts';
export { DataDirectory, type DataIdentity } from './data-directory.ts';
export { lockDirectory } from './directory-lock.ts';
export { LevelImageDirectory, type LevelOptions } from './level-image-directory.ts';
export { LevelImageStore } from './level-image-store.ts';
export { NodeFileSystem } from './node-file-system.ts';
export { IMAGE_DAMAGED } from './promise-edge.ts';
export { type ImageFixture, runImageStoreSuite } from './testing/image-store-suite.ts';
export { openLevelLog } from './testing/level-log.ts';
export type { LogFixture, TestFramework } from './testing/log-driver.ts';
export { runLogStoreSuite } from './testing/log-store-suite.ts';
export { type FileOperation, MemoryDisk, MemoryFileSystem } from './testing/memory-file-system.ts';
export {
  MemoryImageDirectory,
  MemoryImageDisk,
  MemoryImageStore,
} from './testing/memory-image-store.ts';
export { MemoryLogContents, openMemoryLog } from './testing/memory-log-store.ts';
export { openWal, type WalOptions } from './wal/open-wal.ts';
