// Former names of exports.
export {
  /** @deprecated Use `LevelCheckpointDirectory`. */
  LevelCheckpointDirectory as LevelImageDirectory,
} from './level-checkpoint-directory.ts';
export {
  /** @deprecated Use `LevelCheckpointStore`. */
  LevelCheckpointStore as LevelImageStore,
} from './level-checkpoint-store.ts';
export {
  /** @deprecated Use `CHECKPOINT_DAMAGED`. */
  CHECKPOINT_DAMAGED as IMAGE_DAMAGED,
} from './promise-edge.ts';
export {
  /** @deprecated Use `CheckpointFixture`. */
  type CheckpointFixture as ImageFixture,
  /** @deprecated Use `runCheckpointStoreSuite`. */
  runCheckpointStoreSuite as runImageStoreSuite,
} from './testing/checkpoint-store-suite.ts';
export {
  /** @deprecated Use `MemoryCheckpointDirectory`. */
  MemoryCheckpointDirectory as MemoryImageDirectory,
  /** @deprecated Use `MemoryCheckpointDisk`. */
  MemoryCheckpointDisk as MemoryImageDisk,
  /** @deprecated Use `MemoryCheckpointStore`. */
  MemoryCheckpointStore as MemoryImageStore,
} from './testing/memory-checkpoint-store.ts';
