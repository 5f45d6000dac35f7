import {
  BinaryFormatError,
  type CheckpointChange,
  type CheckpointStore,
  type FileError,
  invariant,
  type MemberId,
  probe,
} from '@lockstep/model';
import type { SnapshotMeta } from '@lockstep/raft';
import type { SnapshotChunk, SnapshotEnd, SnapshotMessage } from '@lockstep/transport';
import { checksum, decodeChunk } from './snapshot-chunk.ts';

export interface SnapshotReceiverOptions {
  readonly from: MemberId;
  readonly stream: number;
  readonly meta: SnapshotMeta;
  readonly chunksInFlight: number;
  /** Abandons a stream without progress, since its sender may have vanished. */
  readonly timeoutMs: number;
  nowMs(): number;
  reply(message: SnapshotMessage): void;
  /** All records are in the store and synced: verify and install. */
  complete(store: CheckpointStore): void;
  failed(reason: string, store: CheckpointStore | undefined): void;
}

/** Writes one stream of checkpoint records into a new checkpoint, chunk by chunk, checking each. */
export class SnapshotReceiver {
  receivedBytes = 0;
  readonly #options: SnapshotReceiverOptions;
  #store: CheckpointStore | undefined;
  #chunks: SnapshotChunk[] = [];
  #end: SnapshotEnd | undefined;
  #received = 0;
  #written = 0;
  #crc = 0;
  #busy = false;
  #over = false;
  #progressMs: number;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
    this.#progressMs = options.nowMs();
  }

  get from(): MemberId {
    return this.#options.from;
  }

  get stream(): number {
    return this.#options.stream;
  }

  get meta(): SnapshotMeta {
    return this.#options.meta;
  }

  opened(store: CheckpointStore): void {
    this.#store = store;
    if (this.#over) this.#options.failed('given up', store);
    else this.#next();
  }

  chunk(chunk: SnapshotChunk): void {
    if (this.#over) return;
    const { chunksInFlight, stream } = this.#options;
    if (chunk.number <= this.#written) {
      // Sent again because the acknowledgement was lost.
      this.#options.reply({ kind: 'snapshot-ack', stream, number: this.#written });
      return;
    }
    if (this.#chunks.length > chunksInFlight) {
      this.fail(`chunk ${chunk.number} arrived while ${this.#chunks.length} are still queued`);
      return;
    }
    // An earlier chunk was lost or damaged. The sender resends unacknowledged chunks.
    if (chunk.number !== this.#received + 1) return;
    if (checksum(chunk.bytes) !== chunk.crc) {
      probe('snapshot chunk is damaged');
      return;
    }
    this.#received = chunk.number;
    this.receivedBytes += chunk.bytes.length;
    this.#progressMs = this.#options.nowMs();
    this.#crc = checksum(chunk.bytes, this.#crc);
    this.#chunks.push(chunk);
    this.#next();
  }

  advanced(): void {
    this.#progressMs = this.#options.nowMs();
  }

  tick(nowMs: number): void {
    if (nowMs - this.#progressMs <= this.#options.timeoutMs || this.#busy) return;
    probe('snapshot stream went silent');
    this.fail('no progress');
  }

  end(message: SnapshotEnd): void {
    if (this.#over) return;
    if (message.chunks > this.#received) return;
    if (message.chunks !== this.#received || message.crc !== this.#crc) {
      this.fail(`the received data does not match the ${message.chunks} chunks sent`);
      return;
    }
    this.#end = message;
    this.#next();
  }

  fail(reason: string): void {
    if (this.#over) return;
    this.#over = true;
    // A checkpoint that is being opened or written is passed to `failed` when that ends.
    if (this.#store !== undefined && !this.#busy) this.#options.failed(reason, this.#store);
    else if (this.#store === undefined) this.#options.failed(reason, undefined);
  }

  #next(): void {
    const store = this.#store;
    if (store === undefined || this.#busy || this.#over) return;
    const chunk = this.#chunks.shift();
    if (chunk === undefined) {
      if (this.#end !== undefined) this.#finish(store);
      return;
    }
    let changes: CheckpointChange[];
    try {
      changes = decodeChunk(chunk.bytes);
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      this.fail(error.message);
      return;
    }
    this.#write(changes, store, () => {
      invariant(chunk.number === this.#written + 1, 'snapshot chunks are written out of order');
      this.#written = chunk.number;
      const { stream } = this.#options;
      this.#options.reply({ kind: 'snapshot-ack', stream, number: this.#written });
      this.#next();
    });
  }

  /** Syncs each chunk: a sync at the end would not cover the earlier ones. */
  #write(changes: readonly CheckpointChange[], store: CheckpointStore, done: () => void): void {
    this.#busy = true;
    store.write(changes, true, (error: FileError | undefined) => {
      this.#busy = false;
      if (this.#over) this.#options.failed('given up', store);
      else if (error !== undefined) this.fail(`cannot write the checkpoint: ${error.message}`);
      else done();
    });
  }

  #finish(store: CheckpointStore): void {
    invariant(this.#written === this.#received, 'a snapshot is complete before it is written');
    this.#over = true;
    this.#options.complete(store);
  }
}
