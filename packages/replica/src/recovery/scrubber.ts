import {
  BinaryFormatError,
  type CheckpointSnapshot,
  type CheckpointStore,
  InvariantError,
  probe,
} from '@lockstep/model';
import type { LogStoreHandlers } from '@lockstep/storage';
import { CHECKPOINT_DAMAGED } from '@lockstep/storage';
import { POSITION_KEY } from '../checkpoint/checkpoint-writer.ts';
import type { Consensus, Data, Host } from '../host.ts';
import type { LeaderTransfers } from '../leader/leader-transfer.ts';

/** Bytes per read. A pause after each read keeps the rate. */
const STEP_BYTES = 64 * 1024;

/** Totals since this process started. */
export interface ScrubStatus {
  readonly rounds: number;
  readonly bytes: number;
  readonly damages: number;
}

type LogDamage = Parameters<NonNullable<LogStoreHandlers['damaged']>>[0];

interface ScrubberHost extends Host, Consensus, Data {
  readonly repair: { readonly pending: boolean };
  readonly snapshots: { readonly keepFrom: number };
  readonly transfers: LeaderTransfers;
  discardCheckpoint(): void;
}

/**
 * Rereads and verifies the log and checkpoint at a bounded rate, to find damage while peers still
 * have the data. A damaged part of the log is dropped once the checkpoint covers it. A damaged
 * checkpoint is fetched from the leader; a leader transfers leadership first.
 */
export class Scrubber {
  readonly #host: ScrubberHost;
  #part: 'none' | 'log' | 'checkpoint' = 'none';
  #isReading = false;
  #nextMs: number;
  #roundBeganMs = 0;
  #store: CheckpointStore | undefined;
  #snapshot: CheckpointSnapshot | undefined;
  #checkpointDamage = '';
  #rounds = 0;
  #bytes = 0;
  #damages = 0;

  constructor(host: ScrubberHost) {
    this.#host = host;
    this.#nextMs = host.nowMs + host.settings.scrubIntervalMs;
  }

  get status(): ScrubStatus {
    return { rounds: this.#rounds, bytes: this.#bytes, damages: this.#damages };
  }

  /** Why the active checkpoint cannot be trusted. Empty if it is intact. */
  get checkpointDamage(): string {
    return this.#checkpointDamage;
  }

  tick(nowMs: number): void {
    const { settings, checkpointLost, repair, trust } = this.#host;
    if (this.#checkpointDamage !== '') this.#replaceCheckpoint(nowMs);
    if (settings.scrubBytesPerSecond === 0 || this.#isReading || nowMs < this.#nextMs) return;
    if (checkpointLost || repair.pending || trust.outOfSpace) return;
    switch (this.#part) {
      case 'none':
        this.#part = 'log';
        this.#roundBeganMs = nowMs;
        return;
      case 'log':
        this.#isReading = true;
        this.#host.log.scrub(STEP_BYTES, (bytes) => this.#stepped(bytes, 'checkpoint'));
        return;
      case 'checkpoint':
        this.#isReading = true;
        this.#stepCheckpoint();
    }
  }

  close(): void {
    this.#endCheckpoint();
  }

  /** The log found damage in what it read again. */
  logDamaged({ file, offset, reason, last }: LogDamage): void {
    probe('scrubbing found damage in the log');
    this.#damages += 1;
    const { snapshots, compaction, options } = this.#host;
    options.log?.(`${file} is damaged at offset ${offset}: ${reason}; the checkpoint replaces it`);
    compaction.giveUp(last, snapshots.keepFrom);
    this.#host.writer.hurry();
  }

  #stepped(bytes: number, next: 'checkpoint' | 'none'): void {
    this.#isReading = false;
    if (this.#host.stopped) return;
    const { nowMs, settings } = this.#host;
    this.#bytes += bytes;
    this.#nextMs = nowMs + (bytes * 1000) / settings.scrubBytesPerSecond;
    if (bytes > 0) return;
    this.#part = next;
    if (next !== 'none') return;
    this.#rounds += 1;
    this.#nextMs = Math.max(this.#nextMs, this.#roundBeganMs + settings.scrubIntervalMs);
  }

  #stepCheckpoint(): void {
    const { store } = this.#host.writer;
    if (this.#store !== store) this.#endCheckpoint();
    this.#store = store;
    this.#snapshot ??= store.snapshot();
    this.#snapshot.next(STEP_BYTES, (error, records) => {
      // Another checkpoint is active now, and was verified when it was loaded.
      if (this.#host.stopped || this.#host.writer.store !== store) {
        this.#endRound();
        return;
      }
      let bytes = 0;
      try {
        for (const { key, value } of records) {
          bytes += key.length + value.length;
          if (key.length !== POSITION_KEY.length) this.#host.machine.checkRow(key, value);
        }
      } catch (thrown) {
        if (!(thrown instanceof InvariantError || thrown instanceof BinaryFormatError))
          throw thrown;
        this.#foundCheckpointDamage(thrown.message);
        return;
      }
      if (error?.code === CHECKPOINT_DAMAGED) this.#foundCheckpointDamage(error.message);
      else if (error !== undefined || records.length === 0) this.#endRound();
      else this.#stepped(bytes, 'none');
    });
  }

  #endRound(): void {
    this.#endCheckpoint();
    this.#stepped(0, 'none');
  }

  #endCheckpoint(): void {
    this.#snapshot?.close();
    this.#snapshot = undefined;
    this.#store = undefined;
  }

  #foundCheckpointDamage(reason: string): void {
    probe('scrubbing found damage in the checkpoint');
    this.#damages += 1;
    this.#checkpointDamage = reason;
    this.#host.options.log?.(`the checkpoint is damaged: ${reason}`);
    this.#endRound();
  }

  /** Memory has the live state but not the history, so the whole checkpoint must be fetched. */
  #replaceCheckpoint(nowMs: number): void {
    const host = this.#host;
    const { voters } = host.configuration;
    // A sole voter can only report the damage. Its next start would refuse the checkpoint.
    if (voters.every((id) => id === host.settings.member)) return;
    if (host.leads) {
      host.transfers.volunteer(nowMs, host.settings.electionMs);
      return;
    }
    this.#checkpointDamage = '';
    host.discardCheckpoint();
    host.applier.setPaused(true);
  }
}
