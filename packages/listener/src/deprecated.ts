// Former names of exports.
export type {
  /** @deprecated Use `ClientTrust`. */
  ClientTrust as ClientStanding,
} from './trust.ts';
export {
  /** @deprecated Use `WorkQueue`. */
  WorkQueue as Turns,
} from './work-queue.ts';
