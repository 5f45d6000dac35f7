// Former names of exports.
export {
  /** @deprecated Use `WorkQueue`. */
  WorkQueue as Turns,
} from './work-queue.ts';
