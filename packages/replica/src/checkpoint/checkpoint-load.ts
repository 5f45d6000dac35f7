import {
  BinaryFormatError,
  type CheckpointStore,
  equalBytes,
  type FileError,
  InvariantError,
  type Sliced,
  UnknownFormatError,
} from '@lockstep/model';
import type { StateMachine } from '@lockstep/state-machine';
import { CHECKPOINT_DAMAGED } from '@lockstep/storage';
import { type CheckpointPosition, decodePosition, POSITION_KEY } from './checkpoint-writer.ts';

/** Small, because the garbage collector frees long-lived pages late. */
const PAGE_BYTES = 256 * 1024;
/** Loading this many records takes a few seconds. */
const RECORDS_PER_REPORT = 500_000;
/** Steps of `buildIndexes` in one iteration of the event loop. */
const STEPS_PER_PAGE = 4;

export type LoadOutcome =
  | { readonly kind: 'loaded'; readonly position: CheckpointPosition }
  /** Nothing was ever written to it. */
  | { readonly kind: 'empty' }
  /** The records fail the state hash, or cannot be decoded. */
  | { readonly kind: 'damaged'; readonly reason: string }
  /** The store cannot be read, or newer software wrote it (EFORMAT): the member must not start. */
  | { readonly kind: 'failed'; readonly error: FileError };

/**
 * Loads a checkpoint into a fresh state machine and verifies the state hash. After `damaged` the
 * machine is unusable. `progress` periodically receives the number of records read.
 */
export function loadCheckpoint(
  store: CheckpointStore,
  machine: StateMachine,
  done: (outcome: LoadOutcome) => void,
  progress?: (records: number) => void,
): void {
  const snapshot = store.snapshot();
  let read = 0;
  let position: CheckpointPosition | undefined;
  let verifying: Sliced<LoadOutcome> | undefined;
  const finish = (outcome: LoadOutcome) => {
    snapshot.close();
    done(outcome);
  };
  const page = () => {
    snapshot.next(PAGE_BYTES, (error, records) => {
      if (error !== undefined) {
        const isDamaged = error.code === CHECKPOINT_DAMAGED;
        const reason = error.message;
        finish(isDamaged ? { kind: 'damaged', reason } : { kind: 'failed', error });
        return;
      }
      let outcome: LoadOutcome | undefined;
      try {
        for (const { key, value } of records) {
          if (equalBytes(key, POSITION_KEY)) position = decodePosition(value);
          else machine.load(key, value);
        }
        // Reading past the end returns to the event loop, so a running member keeps serving.
        if (records.length === 0) verifying ??= verify(machine, position);
        for (let i = 0; verifying !== undefined && i < STEPS_PER_PAGE; i++) {
          const step = verifying.next();
          if (step.done === true) [outcome, verifying] = [step.value, undefined];
        }
        const reports = Math.floor(read / RECORDS_PER_REPORT);
        read += records.length;
        if (Math.floor(read / RECORDS_PER_REPORT) > reports) progress?.(read);
      } catch (thrown) {
        outcome = judge(thrown);
      }
      if (outcome === undefined) page();
      else finish(outcome);
    });
  };
  page();
}

function* verify(
  machine: StateMachine,
  position: CheckpointPosition | undefined,
): Sliced<LoadOutcome> {
  if (position === undefined) return { kind: 'empty' };
  if (machine.buildIndexes !== undefined) yield* machine.buildIndexes();
  machine.loaded();
  if (machine.appliedIndex !== position.index) {
    const reason = `records are at ${machine.appliedIndex}, position at ${position.index}`;
    return { kind: 'damaged', reason };
  }
  return { kind: 'loaded', position };
}

/** Classifies a decoder's error. Any other error is a bug, and is rethrown. */
function judge(thrown: unknown): LoadOutcome {
  if (thrown instanceof UnknownFormatError) {
    const message = `${thrown.message}: a newer version wrote this checkpoint`;
    return { kind: 'failed', error: { code: 'EFORMAT', message } };
  }
  if (thrown instanceof InvariantError || thrown instanceof BinaryFormatError) {
    return { kind: 'damaged', reason: thrown.message };
  }
  throw thrown;
}
