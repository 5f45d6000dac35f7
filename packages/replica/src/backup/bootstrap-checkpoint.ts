import {
  type CheckpointDirectory,
  type CheckpointSnapshot,
  type CheckpointStore,
  EntryKind,
  type FileError,
  type Index,
  LockstepError,
  type LogEntry,
  type MemberId,
  type Term,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type {
  ApplySink,
  CheckpointSink,
  CommandOutcome,
  StateMachine,
} from '@lockstep/state-machine';
import { type LoadOutcome, loadCheckpoint } from '../checkpoint/checkpoint-load.ts';
import {
  type CheckpointPosition,
  CheckpointWriter,
  type CheckpointWriterOptions,
} from '../checkpoint/checkpoint-writer.ts';
import { result, settled } from '../log/opened-log.ts';

export interface BootstrapCheckpointOptions {
  readonly checkpoints: CheckpointDirectory;
  /** Name of the new checkpoint. Leftovers of an earlier attempt are removed. */
  readonly checkpoint: string;
  readonly createStateMachine: (checkpoint: CheckpointSink) => StateMachine;
  readonly clock: CheckpointWriterOptions['clock'];
}

/** `room` waits for the checkpoint writer above this backlog. */
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;
export const PAGE_BYTES = 1024 * 1024;

export const onlyVoters = (voters: readonly MemberId[]): Configuration => ({
  voters,
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
});

export class DamagedCheckpointError extends Error {}

const load = (store: CheckpointStore, machine: StateMachine): Promise<LoadOutcome> =>
  new Promise((resolve) => loadCheckpoint(store, machine, resolve));

/** Builds a new cluster's first checkpoint from existing data, without a log. */
export class BootstrapCheckpoint {
  readonly machine: StateMachine;
  readonly #store: CheckpointStore;
  readonly #writer: CheckpointWriter;
  readonly #broken: () => FileError | undefined;
  #outcome: CommandOutcome | undefined;

  private constructor(store: CheckpointStore, options: BootstrapCheckpointOptions) {
    let broken: FileError | undefined;
    this.#store = store;
    this.#broken = () => broken;
    this.#writer = new CheckpointWriter(store, {
      clock: options.clock,
      flushMs: 100,
      flushBytes: 4 * PAGE_BYTES,
      syncMs: 0,
      syncBytes: 0,
      written: () => {},
      failed: (error) => {
        broken = error;
        // Closing releases a pending `drain`.
        this.#writer.close();
      },
    });
    this.machine = options.createStateMachine(this.#writer);
  }

  static async begin(options: BootstrapCheckpointOptions): Promise<BootstrapCheckpoint> {
    const { checkpoints, checkpoint } = options;
    await settled((done) => checkpoints.remove(checkpoint, () => done(undefined)));
    const store = await result<CheckpointStore>((done) => checkpoints.open(checkpoint, true, done));
    return new BootstrapCheckpoint(store, options);
  }

  /**
   * Loads a finished checkpoint as a member does, because nothing has read the rows that apply
   * wrote. Let go of the machine that built it first, or the memory holds both states.
   */
  static async verify(options: BootstrapCheckpointOptions): Promise<void> {
    const { checkpoints, checkpoint } = options;
    const store = await result<CheckpointStore>((done) =>
      checkpoints.open(checkpoint, false, done),
    );
    const outcome = await load(store, options.createStateMachine({ set: () => {} }));
    await settled((done) => store.close(done));
    if (outcome.kind === 'failed') throw new Error(outcome.error.message);
    if (outcome.kind === 'damaged') throw new LockstepError('STATE_UNREADABLE', outcome.reason);
  }

  /** Copies all records of `source` and closes it. `name` identifies the source in errors. */
  async copy(source: CheckpointSnapshot, name: string): Promise<CheckpointPosition | undefined> {
    const store = this.#store;
    for (;;) {
      const records = await result<readonly { key: Uint8Array; value: Uint8Array }[]>((done) =>
        source.next(PAGE_BYTES, done),
      );
      if (records.length === 0) break;
      // A sync does not cover earlier batches.
      await settled((done) => store.write([...records], true, done));
    }
    source.close();
    const outcome = await load(store, this.machine);
    if (outcome.kind === 'empty') return undefined;
    if (outcome.kind === 'failed') throw new Error(outcome.error.message);
    if (outcome.kind === 'damaged') {
      throw new DamagedCheckpointError(`${name} is damaged: ${outcome.reason}`);
    }
    this.#writer.restart(outcome.position);
    return outcome.position;
  }

  apply(position: CheckpointPosition, entry: LogEntry): CommandOutcome | undefined {
    const sink: ApplySink = {
      wanted: () => false,
      transaction: () => {},
      result: (_member, _incarnation, _sequence, outcome) => {
        this.#outcome = outcome;
      },
      renewed: () => {},
    };
    this.#outcome = undefined;
    this.#writer.entryBegun();
    this.machine.begin(position.index, position.term, entry, sink);
    while (this.machine.next());
    this.#writer.entryDone(position);
    return this.#outcome;
  }

  /**
   * Applies a command without an origin in its own entry, at the state's current time. The
   * configuration of the last call is the one stored.
   */
  command(
    command: Uint8Array,
    term: Term = Math.max(1, this.machine.appliedTerm),
    configuration: Configuration = onlyVoters([]),
  ): CommandOutcome | undefined {
    const { time, wall, appliedIndex } = this.machine;
    const runs = [{ origin: 0, incarnation: 0, first: 0, commands: [command] }];
    const entry: LogEntry = { kind: EntryKind.Commands, time, wall, renewals: [], runs };
    return this.apply({ index: appliedIndex + 1, term, configuration }, entry);
  }

  /** Back-pressure: waits while the write backlog is too large. */
  async room(): Promise<void> {
    if (this.#broken() || this.#writer.backlogBytes > BACKLOG_BYTES_MAX) await this.#drain();
  }

  /** Writes everything and closes the checkpoint. Returns its applied index. */
  async end(): Promise<Index> {
    await this.#drain();
    this.#writer.close();
    await settled((done) => this.#store.close(done));
    return this.machine.appliedIndex;
  }

  /** Closes the checkpoint unfinished. `end` would wait for an entry on which apply has thrown. */
  discard(): Promise<void> {
    this.#writer.close();
    return new Promise((resolve) => this.#store.close(() => resolve()));
  }

  #drain(): Promise<void> {
    return settled((done) => {
      // A writer that has failed is closed, and would never call back.
      if (this.#broken()) done(this.#broken());
      else this.#writer.drain(() => done(this.#broken()));
    });
  }
}
