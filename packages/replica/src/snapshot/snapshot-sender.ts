import {
  type CheckpointSnapshot,
  type CheckpointStore,
  type Index,
  type MemberId,
  probe,
} from '@lockstep/model';
import type { SnapshotMeta } from '@lockstep/raft';
import type { PeerMessage } from '@lockstep/transport';
import { checksum, encodeChunk } from './snapshot-chunk.ts';

/** After so many resends without an acknowledgement, sending the same bytes is no progress. */
const RESENDS_MAX = 3;

export interface SnapshotSenderOptions {
  readonly to: MemberId;
  readonly stream: number;
  readonly meta: SnapshotMeta;
  readonly store: CheckpointStore;
  readonly chunkBytes: number;
  readonly chunksInFlight: number;
  readonly timeoutMs: number;
  /** Unacknowledged messages are resent after this time without progress. */
  readonly resendMs: number;
  /** False when the bulk channel cannot take it now. */
  send(message: PeerMessage): boolean;
  /** True while the bulk channel still holds earlier messages. */
  isSending?(): boolean;
  ended(ok: boolean, reason: string): void;
}

/**
 * Streams one consistent view of the checkpoint to one follower, in checksummed chunks with a small
 * window. Unacknowledged chunks are resent after a reconnect or a timeout, so a broken connection
 * does not restart the stream.
 */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #snapshot: CheckpointSnapshot;
  /** Messages that the receiver has not acknowledged, oldest first. */
  #window: PeerMessage[] = [];
  /** How many messages of the window have been sent. */
  #left = 0;
  #resentMs: number;
  #resends = 0;
  #sent = 0;
  #sentBytes = 0;
  #acknowledged = 0;
  #crc = 0;
  #reading = false;
  #finished = false;
  #closed = false;
  #progressMs: number;

  constructor(options: SnapshotSenderOptions, nowMs: number) {
    this.#options = options;
    this.#snapshot = options.store.snapshot();
    this.#progressMs = nowMs;
    this.#resentMs = nowMs;
    const { stream, meta } = options;
    this.#push({ kind: 'snapshot-begin', stream, meta });
    this.#readMore();
  }

  get stream(): number {
    return this.#options.stream;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The follower's log will continue after this index. */
  get index(): Index {
    return this.#options.meta.index;
  }

  acknowledged(number: number, nowMs: number): void {
    if (number <= this.#acknowledged || number > this.#sent) return;
    this.#acknowledged = number;
    this.#resends = 0;
    this.#progressMs = nowMs;
    const rest = this.#window.findIndex(
      (message) =>
        message.kind === 'snapshot-end' ||
        (message.kind === 'snapshot-chunk' && message.number > number),
    );
    const gone = rest < 0 ? this.#window.length : rest;
    this.#window.splice(0, gone);
    this.#left = Math.max(0, this.#left - gone);
    this.#readMore();
  }

  /** A part of a chunk has reached the receiver. */
  advanced(nowMs: number): void {
    if (this.#resends <= RESENDS_MAX) this.#progressMs = nowMs;
  }

  tick(nowMs: number): void {
    const { timeoutMs, resendMs } = this.#options;
    if (nowMs - this.#progressMs > timeoutMs) {
      this.end(false, 'no progress');
      return;
    }
    if (nowMs - Math.max(this.#progressMs, this.#resentMs) > resendMs) this.resend(nowMs);
    this.#flush();
    this.#readMore();
  }

  /** Called after a reconnect, or when messages seem lost. */
  resend(nowMs: number): void {
    if (this.#options.isSending?.()) return;
    if (this.#left > 0) {
      probe('snapshot chunks sent again');
      this.#resends += 1;
    }
    this.#resentMs = nowMs;
    this.#left = 0;
    this.#flush();
  }

  end(ok: boolean, reason: string): void {
    if (this.#closed) return;
    this.close();
    this.#options.ended(ok, reason);
  }

  close(): void {
    this.#closed = true;
    this.#snapshot.close();
  }

  #push(message: PeerMessage): void {
    this.#window.push(message);
    this.#flush();
  }

  #flush(): void {
    while (this.#left < this.#window.length && this.#options.send(this.#window[this.#left]!)) {
      this.#left += 1;
    }
  }

  #readMore(): void {
    const { chunkBytes, chunksInFlight } = this.#options;
    if (this.#reading || this.#finished || this.#closed) return;
    if (this.#sent - this.#acknowledged >= chunksInFlight) return;
    if (this.#left < this.#window.length) return;
    this.#reading = true;
    this.#snapshot.next(chunkBytes, (error, records) => {
      this.#reading = false;
      if (this.#closed) return;
      if (error !== undefined) {
        this.end(false, `cannot read the checkpoint: ${error.message}`);
        return;
      }
      const { stream } = this.#options;
      if (records.length === 0) {
        this.#finished = true;
        this.#push({ kind: 'snapshot-end', stream, chunks: this.#sent, crc: this.#crc });
        return;
      }
      const bytes = encodeChunk(records);
      this.#crc = checksum(bytes, this.#crc);
      const number = ++this.#sent;
      this.#sentBytes += bytes.length;
      this.#push({ kind: 'snapshot-chunk', stream, number, crc: checksum(bytes), bytes });
      this.#readMore();
    });
  }
}
