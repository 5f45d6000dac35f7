import type { Instruments } from '@lockstep/admin';
import type { CheckpointStore, FileError } from '@lockstep/model';
import { LevelCheckpointDirectory, NodeFileSystem } from '@lockstep/storage';

const since = (ms: number): number => (performance.now() - ms) / 1000;

/** Measures how long durable log writes take. */
export class MeasuredFileSystem extends NodeFileSystem {
  constructor(root: string, instruments: Instruments) {
    super(root, (ms) => instruments.logSynced(ms / 1000));
  }
}

/** Measures how long checkpoint batches take to write. */
export class MeasuredCheckpoints extends LevelCheckpointDirectory {
  /** Each batch waits for it. It must not reject. */
  beforeWrite: (() => Promise<void>) | undefined;
  readonly #instruments: Instruments;

  constructor(root: string, instruments: Instruments) {
    super(root);
    this.#instruments = instruments;
  }

  override open(
    name: string,
    create: boolean,
    done: (error: FileError | undefined, store: CheckpointStore) => void,
  ): void {
    super.open(name, create, (error, store) => {
      if (error === undefined) this.#measure(store);
      done(error, store);
    });
  }

  #measure(store: CheckpointStore): void {
    const write = store.write.bind(store);
    const measured: CheckpointStore['write'] = (changes, sync, done) => {
      const begun = performance.now();
      write(changes, sync, (error) => {
        this.#instruments.checkpointCommitted(since(begun));
        done(error);
      });
    };
    const close = store.close.bind(store);
    let started: Promise<void> | undefined;
    store.write = (...batch) => {
      if (this.beforeWrite === undefined) measured(...batch);
      else started = this.beforeWrite().then(() => measured(...batch));
    };
    // The store must get the two calls in their order.
    store.close = (done) =>
      started === undefined ? close(done) : void started.then(() => close(done));
  }
}
