import type { CheckpointStore, Index } from '@lockstep/model';
import { LeaseKind, probe } from '@lockstep/model';
import type { SnapshotMeta } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import { loadCheckpoint } from '../checkpoint/checkpoint-load.ts';
import type { CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';
import type { Loop } from '../loop/loop.ts';
import { openWriter, type RecoveryHandlers } from '../recovery/recovery.ts';

export type InstallDone = (failure: string | undefined) => void;

/**
 * Installs a received checkpoint: loads it to verify its hash, switches the data directory to it,
 * then restarts the log after it. A crash before the switch leaves the old state. After the switch,
 * recovery finds the checkpoint ahead of the log and finishes the installation.
 */
export class SnapshotInstall {
  readonly #loop: Loop;
  readonly #handlers: RecoveryHandlers;
  readonly #name: string;
  /** As announced, then as found inside the checkpoint. */
  #meta: SnapshotMeta;
  readonly #done: InstallDone;

  constructor(
    loop: Loop,
    handlers: RecoveryHandlers,
    name: string,
    meta: SnapshotMeta,
    done: InstallDone,
  ) {
    this.#loop = loop;
    this.#handlers = handlers;
    this.#name = name;
    this.#meta = meta;
    this.#done = done;
  }

  begin(store: CheckpointStore): void {
    const loop = this.#loop;
    const writer = openWriter(store, loop.options, loop.settings, this.#handlers);
    const machine = loop.options.createStateMachine(writer);
    loadCheckpoint(store, machine, (outcome) => {
      if (loop.stopped) return;
      if (outcome.kind !== 'loaded') {
        this.#done(outcome.kind === 'damaged' ? outcome.reason : outcome.kind);
      } else if (outcome.position.index < this.#meta.index) {
        this.#done(
          `the snapshot is at index ${outcome.position.index}, expected ${this.#meta.index}`,
        );
      } else {
        // The sender announced its last completed batch, but the view may include a later one.
        this.#meta = outcome.position;
        this.#switch(machine, writer);
      }
    });
  }

  #switch(machine: StateMachine, writer: CheckpointWriter): void {
    const loop = this.#loop;
    loop.applier.hold(true);
    if (loop.applier.midEntry) {
      // The current entry ends within a few iterations, and no new one begins.
      loop.options.scheduler.post(() => {
        if (!loop.stopped) this.#switch(machine, writer);
      });
      return;
    }
    if (this.#meta.index < this.#appliedByRaft || this.#overtaken(machine)) {
      loop.applier.hold(loop.checkpointLost);
      loop.wake();
      probe('snapshot overtaken by the log');
      this.#done('overtaken by the log');
      return;
    }
    loop.options.directory.switchImage(this.#name, (error) => {
      if (loop.stopped) return;
      if (error !== undefined) loop.fatal(new Error(`data directory: ${error.message}`));
      else this.#activate(machine, writer);
    });
  }

  get #appliedByRaft(): Index {
    return this.#loop.raft.status().applied;
  }

  #overtaken(machine: StateMachine): boolean {
    return !this.#loop.checkpointLost && machine.appliedIndex <= this.#loop.machine.appliedIndex;
  }

  #activate(machine: StateMachine, writer: CheckpointWriter): void {
    const loop = this.#loop;
    const former = { machine: loop.machine, writer: loop.writer };
    const { configuration } = this.#meta;
    probe('snapshot installed');
    loop.options.log?.(`installed snapshot at index ${this.#meta.index}`, 'snapshot');
    loop.installState(machine, writer);
    writer.restart(this.#meta);
    loop.applier.replace(machine, configuration);
    loop.compaction.restart(this.#meta);
    if (this.#meta.index > this.#appliedByRaft) loop.raft.snapshotInstalled(this.#meta);
    loop.log.setApplied(this.#meta.index, configuration);
    const { forwarder } = loop;
    const last = machine.lastSequence(loop.settings.member, forwarder.incarnation);
    forwarder.skipTo(last, loop.nowMs);
    loop.membership.updatePeers(configuration);
    const lease = machine.leaseById(LeaseKind.Member, BigInt(loop.settings.member));
    if (last > 0 && lease === undefined) {
      loop.expired(forwarder.incarnation);
    }
    loop.subscribers.skipped(former.machine.revision, machine.revision);
    former.writer.retire((store) => store.close(() => this.#done(undefined)));
    loop.wake();
  }
}
