import {
  type Clock,
  decodeEntry,
  type Index,
  invariant,
  LIMITS,
  Queue,
  takeWork,
} from '@lockstep/model';
import { type Configuration, type Entry, EntryType } from '@lockstep/raft';
import type { ApplySink, StateMachine } from '@lockstep/state-machine';
import type { CheckpointWriter } from '../checkpoint/checkpoint-writer.ts';

const SLICE_MS_MAX = 25;

export interface ApplierOptions {
  readonly clock: Clock;
  readonly sink: ApplySink;
  readonly writer: () => CheckpointWriter;
  readonly backlogBytesMax: number;
  /** Applies a Configuration entry, and returns the new configuration. */
  configured(change: Uint8Array): Configuration;
  applied(index: Index, entryBytes: number, hasCommands: boolean): void;
  /** A running total of the time that clients' own work took, also inside apply. */
  chargedMs(): number;
}

/**
 * Applies committed entries in order, in slices, so that heartbeats pass between the transactions
 * of a large entry. Raft hands over only what this member's own log holds durable.
 */
export class Applier {
  readonly #options: ApplierOptions;
  #machine: StateMachine;
  #configuration: Configuration;
  readonly #queue = new Queue<Entry>();
  #entry: Entry | undefined;
  #configurationBytes: Uint8Array | undefined;
  #hasCommands = false;
  #onlyRenews = false;
  /** Apply is suspended, for example while a snapshot is installed. */
  #isPaused = false;
  #startedMs = 0;
  #endMs = 0;
  #chargedMs = 0;
  /** The total of clients' work when the last slice ended, if that slice left entries over. */
  #chargedAtPauseMs: number | undefined;

  constructor(machine: StateMachine, configuration: Configuration, options: ApplierOptions) {
    this.#machine = machine;
    this.#configuration = configuration;
    this.#options = options;
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  get waiting(): number {
    return this.#queue.length + (this.#entry === undefined ? 0 : 1);
  }

  /** When the current transaction began. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** How long the current transaction has taken so far. */
  transactionMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#startedMs - (this.#options.chargedMs() - this.#chargedMs));
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#queue.push(entry);
  }

  get midEntry(): boolean {
    return this.#entry !== undefined;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
  }

  /**
   * Runs one slice. Returns true when there is more to do at once. While entries are left over, a
   * slice is as long as clients' work since the last one, so that costly reads cannot starve apply.
   */
  run(): boolean {
    const chargedAtPauseMs = this.#chargedAtPauseMs;
    this.#chargedAtPauseMs = undefined;
    if (this.waiting === 0) return false;
    const { clock, backlogBytesMax, chargedMs } = this.#options;
    this.#startedMs = clock.monotonicMs();
    const clientsMs = chargedAtPauseMs === undefined ? 0 : chargedMs() - chargedAtPauseMs;
    const sliceMs = Math.max(LIMITS.applySliceMs, Math.min(SLICE_MS_MAX, clientsMs));
    this.#endMs = this.#startedMs + sliceMs;
    for (;;) {
      if (this.#entry === undefined && !this.#beginNext(backlogBytesMax)) return false;
      this.#chargedMs = chargedMs();
      // The scheduler reads the meter for each command.
      takeWork();
      if (!this.#machine.next()) this.#finish();
      // Check after every transaction, since any one may use its whole budget.
      const endedMs = clock.monotonicMs();
      this.#startedMs = endedMs;
      if (endedMs < this.#endMs) continue;
      this.#chargedAtPauseMs = chargedMs();
      return true;
    }
  }

  /** Call it inside a transaction, which becomes the last one of its slice. */
  endSlice(): void {
    this.#endMs = this.#startedMs;
  }

  #beginNext(backlogBytesMax: number): boolean {
    const entry = this.#queue.first;
    if (entry === undefined || this.#isPaused) return false;
    const writer = this.#options.writer();
    if (writer.backlogBytes > backlogBytesMax) return false;
    this.#queue.shift();
    invariant(
      entry.index === this.#machine.appliedIndex + 1,
      () => `entry ${entry.index} committed, applied is ${this.#machine.appliedIndex}`,
    );
    const decoded = decodeEntry(entry.data);
    this.#entry = entry;
    this.#configurationBytes = decoded.configuration;
    this.#hasCommands = decoded.runs.length > 0;
    this.#onlyRenews = !this.#hasCommands && decoded.renewals.length > 0;
    writer.entryBegun();
    this.#machine.begin(entry.index, entry.term, decoded, this.#options.sink);
    // Decoding the entry is not the work of its first command.
    this.#startedMs = this.#options.clock.monotonicMs();
    return true;
  }

  #finish(): void {
    const entry = this.#entry!;
    const change = this.#configurationBytes;
    this.#entry = undefined;
    this.#configurationBytes = undefined;
    if (entry.type === EntryType.Configuration) {
      invariant(change !== undefined, () => `entry ${entry.index} holds no configuration`);
      this.#configuration = this.#options.configured(change);
    }
    const { index, term } = entry;
    invariant(this.#machine.appliedIndex === index, 'an entry ends without being applied');
    const configuration = this.#configuration;
    this.#options.writer().entryDone({ index, term, configuration }, this.#onlyRenews);
    this.#options.applied(index, entry.data.length, this.#hasCommands);
  }

  /** Continues after an installed snapshot, dropping the queued entries that it covers. */
  replace(machine: StateMachine, configuration: Configuration): void {
    const index: Index = machine.appliedIndex;
    this.#machine = machine;
    this.#configuration = configuration;
    while (this.#queue.length > 0 && this.#queue.first!.index <= index) this.#queue.shift();
    this.#entry = undefined;
    this.#isPaused = false;
  }
}
