export * from './contract.ts';
export { DataDirectory, type DataIdentity } from './data-directory.ts';
export { lockDirectory } from './directory-lock.ts';
export { makeDurableDirectory, syncName } from './durable-names.ts';
export { RESTORE_MARKER, refuseIncomplete } from './incomplete-directory.ts';
/** @public */
export { LevelCheckpointDirectory, type LevelOptions } from './level-checkpoint-directory.ts';
export { NodeFileSystem } from './node-file-system.ts';
export { CHECKPOINT_DAMAGED } from './promise-edge.ts';
export * from './testing/index.ts';
export { openWal, type WalOptions } from './wal/open-wal.ts';
