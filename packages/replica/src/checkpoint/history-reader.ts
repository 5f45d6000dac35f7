import {
  type ByteString,
  fromByteString,
  type InvariantError,
  LockstepError,
  type Scheduler,
} from '@lockstep/model';
import type { HistoryReference, LiveRecord, StateMachine } from '@lockstep/state-machine';
import type { CheckpointWriter } from './checkpoint-writer.ts';

export type HistoryDone = (
  error: LockstepError | undefined,
  records: readonly LiveRecord[],
) => void;

interface HistoryHost {
  readonly writer: CheckpointWriter;
  readonly machine: StateMachine;
  readonly options: { readonly scheduler: Scheduler };
  fatal(error: Error): void;
}

/**
 * Reads historical values from unwritten batches, then from the checkpoint. References must come
 * from the current state. Compaction does not affect a read that has begun
 * (`CheckpointStore.getMany`), but a reference kept across a compaction fails with COMPACTED.
 */
export class HistoryReader {
  readonly #host: HistoryHost;

  constructor(host: HistoryHost) {
    this.#host = host;
  }

  read(references: readonly HistoryReference[], done: HistoryDone): void {
    const { writer, machine } = this.#host;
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
      this.#host.options.scheduler.post(finish);
      return;
    }
    writer.store.getMany(keys.map(fromByteString), (error, found) => {
      if (error !== undefined) {
        this.#host.fatal(new Error(error.message));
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
    const machine = this.#host.machine;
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
      this.#host.fatal(new Error((error as InvariantError).message));
      return;
    }
    done(undefined, records);
  }
}
