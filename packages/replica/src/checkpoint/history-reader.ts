import {
  type ByteString,
  type FileError,
  fromByteString,
  type InvariantError,
  LockstepError,
} from '@lockstep/model';
import type { HistoryReference, LiveRecord, StateMachine } from '@lockstep/state-machine';
import type { CheckpointWriter } from './checkpoint-writer.ts';

export type HistoryDone = (
  error: LockstepError | undefined,
  records: readonly LiveRecord[],
) => void;

/**
 * Reads historical values from unwritten batches, then from the checkpoint. References must come
 * from the current state. Compaction does not affect a read that has begun
 * (`CheckpointStore.getMany`), but a reference kept across a compaction fails with COMPACTED.
 */
export class HistoryReader {
  readonly #writer: () => CheckpointWriter;
  readonly #machine: () => StateMachine;
  readonly #failed: (error: FileError | InvariantError) => void;
  readonly #post: (callback: () => void) => void;

  constructor(options: {
    readonly writer: () => CheckpointWriter;
    readonly machine: () => StateMachine;
    readonly post: (callback: () => void) => void;
    /** The checkpoint cannot be read, or holds a damaged value: the member stops. */
    readonly failed: (error: FileError | InvariantError) => void;
  }) {
    this.#writer = options.writer;
    this.#machine = options.machine;
    this.#post = options.post;
    this.#failed = options.failed;
  }

  read(references: readonly HistoryReference[], done: HistoryDone): void {
    const writer = this.#writer();
    const machine = this.#machine();
    const values: (Uint8Array | undefined)[] = [];
    const missing: number[] = [];
    const keys: ByteString[] = [];
    references.forEach((reference, i) => {
      const key = machine.historyKey(reference);
      const value = writer.unflushed(key);
      if (value === null) {
        missing.push(i);
        keys.push(key);
      } else values[i] = value;
    });
    const finish = () => this.#decode(references, values, done);
    if (keys.length === 0) {
      this.#post(finish);
      return;
    }
    writer.store.getMany(keys.map(fromByteString), (error, found) => {
      if (error !== undefined) {
        this.#failed(error);
        return;
      }
      missing.forEach((position, i) => {
        values[position] = found[i];
      });
      finish();
    });
  }

  #decode(
    references: readonly HistoryReference[],
    values: readonly (Uint8Array | undefined)[],
    done: HistoryDone,
  ): void {
    const machine = this.#machine();
    const records: LiveRecord[] = [];
    try {
      for (let i = 0; i < references.length; i++) {
        const [reference, value] = [references[i]!, values[i]];
        if (value === undefined) {
          const oldest = machine.compactedRevision(reference.keyspace);
          done(new LockstepError('COMPACTED', reference.revision, oldest), []);
          return;
        }
        records.push(machine.decodeHistory(reference, value));
      }
    } catch (error) {
      this.#failed(error as InvariantError);
      return;
    }
    done(undefined, records);
  }
}
