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
export {
  /** @deprecated Use `listenToProbes`. */
  listenToProbes as listenToMarks,
  /** @deprecated Use `probe`. */
  probe as mark,
} from './probe.ts';
