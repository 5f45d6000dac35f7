import {
  type ByteString,
  type CheckpointSnapshot,
  fromByteString,
  LockstepError,
  type Scheduler,
  toByteString,
} from '@lockstep/model';
import type {
  CheckpointSink,
  HistoryReference,
  LiveRecord,
  StateMachine,
} from '@lockstep/state-machine';
import type { HistoryDone } from '../checkpoint/history-reader.ts';

/** An in-memory checkpoint: the sink and history source of a local replica. */
export class LocalCheckpoint implements CheckpointSink {
  readonly #records = new Map<ByteString, Uint8Array>();

  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    if (value === undefined) this.#records.delete(prefix + key);
    else this.#records.set(prefix + key, value);
  }

  get(key: ByteString): Uint8Array | undefined {
    return this.#records.get(key);
  }

  records(): { readonly key: ByteString; readonly value: Uint8Array }[] {
    return [...this.#records]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => ({ key, value }));
  }

  view(scheduler: Scheduler): CheckpointSnapshot {
    const records = this.records();
    let at = 0;
    return {
      next(bytes, done) {
        const page: { key: Uint8Array; value: Uint8Array }[] = [];
        for (let left = bytes; at < records.length && left > 0; at++) {
          const { key, value } = records[at]!;
          page.push({ key: fromByteString(key), value });
          left -= key.length + value.length;
        }
        scheduler.post(() => done(undefined, page));
      },
      seek(key) {
        const from = toByteString(key);
        const found = records.findIndex((record) => record.key >= from);
        at = found === -1 ? records.length : found;
      },
      close() {},
    };
  }
}

/** Reads at once, so that a later compaction has no effect, as in a real member. */
export function readLocalHistory(
  checkpoint: LocalCheckpoint,
  state: StateMachine,
  references: readonly HistoryReference[],
): (done: HistoryDone) => void {
  const values = references.map((reference) => checkpoint.get(state.historyKey(reference)));
  return (done) => {
    const records: LiveRecord[] = [];
    for (const [i, reference] of references.entries()) {
      const value = values[i];
      if (value === undefined) {
        const oldest = state.compactedRevision(reference.keyspace);
        done(new LockstepError('COMPACTED', reference.revision, oldest), []);
        return;
      }
      records.push(state.decodeHistory(reference, value));
    }
    done(undefined, records);
  };
}
