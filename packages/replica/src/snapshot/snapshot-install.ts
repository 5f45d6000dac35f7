import { type CheckpointStore, type Index, invariant, LeaseKind, probe } from '@lockstep/model';
import type { SnapshotMeta } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import { loadCheckpoint } from '../checkpoint/checkpoint-load.ts';
import type { CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';
import type { Consensus, Data, Host, Requests } from '../host.ts';
import type { IncarnationKeeper } from '../membership/incarnation.ts';
import type { MembershipKeeper } from '../membership/membership.ts';
import { openWriter, type RecoveryHandlers } from '../recovery/recovery.ts';

export type InstallDone = (failure: string | undefined) => void;

export interface InstallHost extends Host, Consensus, Data, Requests {
  readonly handlers: RecoveryHandlers;
  readonly membership: MembershipKeeper;
  readonly incarnations: IncarnationKeeper;
  installState(machine: StateMachine, writer: CheckpointWriter): void;
}

/**
 * Installs a received checkpoint: loads it to verify its hash, switches the data directory to it,
 * then restarts the log after it. A crash before the switch leaves the old state. After the switch,
 * recovery finds the checkpoint ahead of the log and finishes the installation.
 */
export class SnapshotInstall {
  readonly #host: InstallHost;
  readonly #name: string;
  /** As announced, then as found inside the checkpoint. */
  #meta: SnapshotMeta;
  readonly #done: InstallDone;

  constructor(host: InstallHost, name: string, meta: SnapshotMeta, done: InstallDone) {
    this.#host = host;
    this.#name = name;
    this.#meta = meta;
    this.#done = done;
  }

  begin(store: CheckpointStore): void {
    const host = this.#host;
    const writer = openWriter(store, host.options, host.settings, host.handlers);
    const machine = host.options.createStateMachine(writer);
    loadCheckpoint(store, machine, (outcome) => {
      if (host.stopped) return;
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
    const host = this.#host;
    host.applier.setPaused(true);
    if (host.applier.midEntry) {
      // The current entry ends within a few iterations, and no new one begins.
      host.options.scheduler.post(() => {
        if (!host.stopped) this.#switch(machine, writer);
      });
      return;
    }
    if (this.#meta.index < this.#appliedByEngine || this.#overtaken(machine)) {
      host.applier.setPaused(host.checkpointLost);
      host.wake();
      probe('snapshot overtaken by the log');
      this.#done('overtaken by the log');
      return;
    }
    host.options.directory.switchCheckpoint(this.#name, (error) => {
      if (host.stopped) return;
      if (error !== undefined) host.fatal(new Error(`data directory: ${error.message}`));
      else this.#activate(machine, writer);
    });
  }

  get #appliedByEngine(): Index {
    return this.#host.engine.status().applied;
  }

  #overtaken(machine: StateMachine): boolean {
    return !this.#host.checkpointLost && machine.appliedIndex <= this.#host.machine.appliedIndex;
  }

  #activate(machine: StateMachine, writer: CheckpointWriter): void {
    const host = this.#host;
    const former = { machine: host.machine, writer: host.writer };
    const { configuration } = this.#meta;
    invariant(!host.applier.midEntry, 'a snapshot replaces the state inside an entry');
    probe('snapshot installed');
    if (host.engine.role === 'leader') probe('leader installs a snapshot');
    host.options.log?.(`installed snapshot at index ${this.#meta.index}`, 'snapshot');
    host.installState(machine, writer);
    writer.restart(this.#meta);
    host.applier.replace(machine, configuration);
    host.compaction.restart(this.#meta);
    if (this.#meta.index > this.#appliedByEngine) host.engine.snapshotInstalled(this.#meta);
    host.log.setApplied(this.#meta.index, configuration);
    const { forwarder } = host;
    const last = machine.lastSequence(host.settings.member, forwarder.incarnation);
    forwarder.skipTo(last, host.nowMs);
    host.membership.updatePeers(configuration);
    const lease = machine.leaseById(LeaseKind.Member, BigInt(host.settings.member));
    if (last > 0 && lease === undefined) {
      host.incarnations.expired(forwarder.incarnation);
    }
    host.subscribers.skipped(former.machine.revision, machine.revision);
    former.writer.retire((store) => store.close(() => this.#done(undefined)));
    host.wake();
  }
}
