// Former names of exports.
export type {
  /** @deprecated Use `CheckpointChange`. */
  CheckpointChange as ImageChange,
  /** @deprecated Use `CheckpointDirectory`. */
  CheckpointDirectory as ImageDirectory,
  /** @deprecated Use `CheckpointSnapshot`. */
  CheckpointSnapshot as ImageSnapshot,
  /** @deprecated Use `CheckpointStore`. */
  CheckpointStore as ImageStore,
} from './ports.ts';
