import {
  type CheckpointStore,
  type FileError,
  InvariantError,
  LockstepError,
  probe,
} from '@lockstep/model';
import type { Configuration, SnapshotMeta } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import {
  CHECKPOINT_DAMAGED,
  type LogState,
  type LogStore,
  type LogStoreHandlers,
} from '@lockstep/storage';
import { type LoadOutcome, loadCheckpoint } from '../checkpoint/checkpoint-load.ts';
import { type CheckpointPosition, CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';
import type { Trust } from '../host.ts';
import { holdsWholeHistory } from '../log/opened-log.ts';
import { isOnlyVoter } from '../membership/next-configuration.ts';
import type { ReplicaOptions, Settings } from '../options.ts';
import { gapIn } from './log-repair.ts';

/** Late-bound: the loop exists only after recovery. */
export interface RecoveryHandlers extends LogStoreHandlers {
  checkpointSyncing?(): void;
  checkpointWritten(durable: CheckpointPosition | undefined): void;
}

export interface Recovered {
  readonly log: LogStore;
  readonly logState: LogState;
  readonly machine: StateMachine;
  readonly writer: CheckpointWriter;
  readonly position: CheckpointPosition;
  readonly trust: Trust;
  /** The checkpoint was set aside: state must come from the leader before anything else. */
  readonly checkpointLost: boolean;
  /** Set after a crash between switching to an installed checkpoint and restarting the log. */
  readonly installed: SnapshotMeta | undefined;
}

export type RecoveryDone = (
  error: LockstepError | FileError | Error | undefined,
  recovered: Recovered,
) => void;

/**
 * Opens the log, then the checkpoint named by the data directory, and loads the state. An unusable
 * checkpoint is set aside. The state is then rebuilt from the log if that still begins with entry
 * 1, and otherwise fetched from a peer. A member without peers then refuses to start.
 */
export function recover(
  options: ReplicaOptions,
  settings: Settings,
  handlers: RecoveryHandlers,
  done: RecoveryDone,
): void {
  new Recovery(options, settings, handlers, done).openLog();
}

class Recovery {
  readonly #options: ReplicaOptions;
  readonly #settings: Settings;
  readonly #handlers: RecoveryHandlers;
  readonly #done: RecoveryDone;
  #log!: LogStore;
  #state!: LogState;

  constructor(
    options: ReplicaOptions,
    settings: Settings,
    handlers: RecoveryHandlers,
    done: RecoveryDone,
  ) {
    this.#options = options;
    this.#settings = settings;
    this.#handlers = handlers;
    this.#done = done;
  }

  openLog(): void {
    const { openLog, identity, bootstrap } = this.#options;
    openLog(identity, bootstrap, this.#handlers, (error, log, state) => {
      if (error !== undefined) {
        this.#fail(error);
        return;
      }
      this.#log = log;
      this.#state = state;
      this.#openCheckpoint();
    });
  }

  #openCheckpoint(): void {
    const { directory, checkpoints } = this.#options;
    const name = directory.checkpoint;
    if (name === undefined) {
      createCheckpoint(this.#options, 'image-1', (error, store) => {
        if (error !== undefined) this.#fail(error);
        else this.#start(store, undefined, this.#options.joins === true);
      });
      return;
    }
    checkpoints.open(name, false, (error, store) => {
      if (error?.code === 'ENOENT') {
        // A crash came between setting it aside and activating an empty one.
        this.#startAfresh(name, 'it is missing');
        return;
      }
      if (error?.code === CHECKPOINT_DAMAGED) {
        this.#setAside(name, undefined, error.message);
        return;
      }
      if (error !== undefined) {
        this.#fail(error);
        return;
      }
      const writer = this.#writer(store);
      const machine = this.#options.createStateMachine(writer);
      const progress = (records: number): void =>
        this.#options.log?.(`loading the state: ${records} records so far`);
      const loaded = (outcome: LoadOutcome): void => {
        switch (outcome.kind) {
          case 'failed':
            this.#fail(outcome.error);
            break;
          case 'empty':
            if (this.#state.firstIndex > 1) this.#setAside(name, store, 'it is empty');
            else this.#start(store, undefined, this.#options.joins === true);
            break;
          case 'damaged':
            this.#setAside(name, store, outcome.reason);
            break;
          case 'loaded':
            this.#loaded(name, store, writer, machine, outcome.position);
        }
      };
      loadCheckpoint(store, machine, loaded, progress);
    });
  }

  #loaded(
    name: string,
    store: CheckpointStore,
    writer: CheckpointWriter,
    machine: StateMachine,
    position: CheckpointPosition,
  ): void {
    const { index, term } = position;
    const { firstIndex } = this.#state;
    writer.restart(position);
    if (index < firstIndex - 1) {
      this.#setAside(name, store, `it is at ${index}, the log begins at ${firstIndex}`);
    } else if (this.#log.term(index) !== term) {
      // The log ends before the checkpoint. Or the record that replaced its tail was lost, and it
      // holds entries there that were never committed.
      probe('install finished at start');
      const { health, configuration } = this.#state;
      if (
        health === 'damaged' &&
        `${configuration.learners}` !== `${position.configuration.learners}`
      )
        probe('checkpoint with other learners replaces a damaged log');
      this.#finish(machine, writer, this.#logStart, false, position);
    } else {
      this.#finish(machine, writer, position, false);
    }
  }

  /** Keeps the records for inspection and starts from nothing. */
  #setAside(name: string, store: CheckpointStore | undefined, reason: string): void {
    const { checkpoints, log } = this.#options;
    probe('checkpoint set aside');
    log?.(`checkpoint ${name} is set aside: ${reason}`);
    if (this.#hasNobody(name, reason)) return;
    const close = (done: () => void) => (store === undefined ? done() : store.close(done));
    close(() => {
      checkpoints.remove(`${name}-damaged`, () => {
        checkpoints.rename(name, `${name}-damaged`, (error) => {
          if (error !== undefined) {
            this.#fail(error);
            return;
          }
          this.#startAfresh(name, reason);
        });
      });
    });
  }

  #isAlone(configuration: Configuration): boolean {
    return isOnlyVoter(configuration, this.#settings.member);
  }

  get #canReplay(): boolean {
    return holdsWholeHistory(this.#state, this.#options.joins === true);
  }

  #hasNobody(name: string, reason: string): boolean {
    if (this.#canReplay || !this.#isAlone(this.#state.configuration)) return false;
    this.#fail(
      new InvariantError(`checkpoint ${name} cannot be used: ${reason}; no peer can replace it`),
    );
    return true;
  }

  #startAfresh(name: string, reason: string): void {
    if (this.#hasNobody(name, reason)) return;
    if (this.#canReplay) {
      probe('state rebuilt from the log');
      this.#options.log?.(`Rebuilding the state from log entries 1 to ${this.#state.lastIndex}.`);
    }
    createCheckpoint(this.#options, nextCheckpointName(name), (error, store) => {
      if (error !== undefined) this.#fail(error);
      else this.#start(store, undefined, !this.#canReplay);
    });
  }

  #start(
    store: CheckpointStore,
    position: CheckpointPosition | undefined,
    checkpointLost: boolean,
  ): void {
    const writer = this.#writer(store);
    const machine = this.#options.createStateMachine(writer);
    this.#finish(machine, writer, position ?? this.#logStart, checkpointLost);
  }

  get #logStart(): CheckpointPosition {
    const { snapshotIndex, snapshotTerm, configuration } = this.#state;
    return { index: snapshotIndex, term: snapshotTerm, configuration };
  }

  #finish(
    machine: StateMachine,
    writer: CheckpointWriter,
    position: CheckpointPosition,
    checkpointLost: boolean,
    installed?: SnapshotMeta,
  ): void {
    const log = this.#log;
    if (this.#isLost(installed ?? position)) return;
    log.setApplied(position.index, position.configuration);
    const damaged = this.#state.health === 'damaged';
    if (damaged) this.#options.log?.(`the log is damaged: ${this.#state.damage?.reason ?? '?'}`);
    const trust = { mayVote: !damaged, outOfSpace: false };
    const logState = this.#state;
    const parts = { log, logState, machine, writer, position, trust, checkpointLost, installed };
    this.#done(undefined, parts);
  }

  /** Fails the start if neither the checkpoint nor a peer can make up for the log's damage. */
  #isLost({ index, configuration }: CheckpointPosition): boolean {
    const { health, salvage, damage } = this.#state;
    if (health !== 'damaged' || !this.#isAlone(configuration)) return false;
    const isWhole =
      salvage?.isComplete === true &&
      gapIn(salvage, Math.max(salvage.from, index + 1)) === undefined;
    if (isWhole) return false;
    const { file = '?', offset = 0, reason = '?' } = damage ?? {};
    this.#fail(new LockstepError('LOG_DAMAGED', file, offset, reason));
    return true;
  }

  #writer(store: CheckpointStore): CheckpointWriter {
    return openWriter(store, this.#options, this.#settings, this.#handlers);
  }

  #fail(error: Error | FileError): void {
    this.#done(error, undefined as never);
  }
}

export function openWriter(
  store: CheckpointStore,
  options: ReplicaOptions,
  settings: Settings,
  handlers: RecoveryHandlers,
): CheckpointWriter {
  return new CheckpointWriter(store, {
    clock: options.clock,
    flushMs: settings.checkpointFlushMs,
    intervalsMax: settings.checkpointFlushIntervalsMax,
    growthBytes: settings.flushGrowthBytes,
    renewalsMs: settings.renewalsFlushMs,
    backlogBytesMax: settings.checkpointBacklogBytesMax,
    flushBytes: settings.checkpointFlushBytes,
    syncMs: settings.checkpointSyncMs,
    syncBytes: settings.checkpointSyncBytes,
    syncing: () => handlers.checkpointSyncing?.(),
    written: (durable) => handlers.checkpointWritten(durable),
    failed: (error) => handlers.failed(error),
  });
}

/** `image-7` after `image-6`. */
export function nextCheckpointName(name: string): string {
  return `image-${Number(name.slice(name.lastIndexOf('-') + 1)) + 1}`;
}

/** Creates and activates an empty checkpoint, after removing any leftover of a crash. */
function createCheckpoint(
  options: ReplicaOptions,
  name: string,
  done: (error: FileError | undefined, store: CheckpointStore) => void,
): void {
  const { checkpoints, directory } = options;
  checkpoints.remove(name, () => {
    checkpoints.open(name, true, (error, store) => {
      if (error !== undefined) {
        done(error, store);
        return;
      }
      directory.switchCheckpoint(name, (failed) => done(failed, store));
    });
  });
}
