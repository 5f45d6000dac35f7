// Streams the snapshot file to a member that needs compacted entries, on the bulk connection.
//
// The sender keeps a few chunks in flight, and the receiver acknowledges each once it is written.
// So neither holds more than those chunks. The file has its own header and checksums. After any
// failure the transfer ends, and Raft asks for another.
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { MemberId } from '@lockstep/model';
import type { PeerMessage, SnapshotMessage } from '@lockstep/transport';
import { RECEIVED_SNAPSHOT, SNAPSHOT } from './directory.ts';
import { NodeError } from './errors.ts';
import { verifySnapshot } from './snapshot-file.ts';
import type { SnapshotHost, Snapshots } from './snapshots.ts';

const CHUNK_BYTES = 256 * 1024;
const WINDOW_CHUNKS = 8;
/** A transfer ends after this many ticks without a sign of the other side. */
const SILENT_TICKS_MAX = 100;
const DAMAGED = 'the file is damaged';

interface TransferHost extends SnapshotHost {
  readonly snapshots: Snapshots;
  sendBulk(to: MemberId, message: PeerMessage): boolean;
}

interface Outgoing {
  readonly stream: number;
  acknowledged: number;
  silentTicks: number;
  isOver: boolean;
  wake: () => void;
}

export class SnapshotSender {
  readonly #host: TransferHost;
  readonly #transfers = new Map<MemberId, Outgoing>();
  #streams = 0;

  constructor(host: TransferHost) {
    this.#host = host;
  }

  begin(to: MemberId): void {
    this.abort(to);
    const host = this.#host;
    host.snapshots.receivers.add(to);
    const stream = ++this.#streams;
    const transfer = { stream, acknowledged: 0, silentTicks: 0, isOver: false, wake() {} };
    this.#transfers.set(to, transfer);
    this.#send(to, transfer)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') host.snapshots.isDamaged = true;
        host.settings.log(`cannot send a snapshot to member ${to}: ${error.message}`);
      })
      .then(() => {
        if (this.#transfers.get(to) !== transfer) return;
        this.#transfers.delete(to);
        // Raft finds out by itself whether the snapshot has arrived.
        host.raft.reportSnapshot(to, false);
        host.wake();
      });
  }

  async #send(to: MemberId, transfer: Outgoing): Promise<void> {
    const { stream } = transfer;
    const host = this.#host;
    const until = async (isDone: () => boolean): Promise<void> => {
      while (!transfer.isOver && !isDone()) {
        await new Promise<void>((resolve) => {
          transfer.wake = resolve;
        });
      }
    };
    // The open file stays readable if a newer snapshot takes its name.
    const file = await open(join(host.settings.directory, SNAPSHOT));
    try {
      const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
      for (let number = 1; !transfer.isOver; number++) {
        const bytes = buffer.subarray(0, (await file.read(buffer, 0, CHUNK_BYTES)).bytesRead);
        // An empty chunk is the last one.
        if (!host.sendBulk(to, { kind: 'snapshot-chunk', stream, number, crc: 0, bytes })) return;
        await until(() => bytes.length > 0 && number - transfer.acknowledged < WINDOW_CHUNKS);
      }
    } finally {
      await file.close();
    }
  }

  receive(from: MemberId, message: SnapshotMessage): void {
    const transfer = this.#transfers.get(from);
    if (transfer === undefined || !('stream' in message) || message.stream !== transfer.stream) {
      return;
    }
    transfer.silentTicks = 0;
    if (message.kind === 'snapshot-ack') transfer.acknowledged = message.number;
    else transfer.isOver = true;
    if (message.kind === 'snapshot-failed' && message.reason === DAMAGED) {
      this.#host.settings.log('the snapshot file is damaged; writing a new one');
      this.#host.snapshots.isDamaged = true;
    }
    transfer.wake();
  }

  abort(to: MemberId): void {
    const transfer = this.#transfers.get(to);
    if (transfer === undefined) return;
    transfer.isOver = true;
    transfer.wake();
  }

  /** Also ends all transfers of a member that has stopped, or no longer leads. */
  tick(): void {
    const isNeeded = !this.#host.isStopped && this.#host.raft.role === 'leader';
    for (const [to, transfer] of this.#transfers) {
      if (!isNeeded || ++transfer.silentTicks > SILENT_TICKS_MAX) this.abort(to);
    }
  }
}

interface Incoming {
  readonly from: MemberId;
  readonly stream: number;
  received: number;
  written: number;
  /** Its last chunk has arrived. No other transfer begins until it is installed or has failed. */
  isComplete: boolean;
}

export class SnapshotReceiver {
  /** The file's operations, in order. It never rejects. */
  #work: Promise<void> = Promise.resolve();
  readonly #host: TransferHost;
  #transfer: Incoming | undefined;
  #file: FileHandle | undefined;

  constructor(host: TransferHost) {
    this.#host = host;
  }

  receive(
    from: MemberId,
    { stream, number, bytes }: SnapshotMessage & { kind: 'snapshot-chunk' },
  ): void {
    if (number === 1 && from === this.#host.raft.leader && !this.#transfer?.isComplete) {
      this.#transfer = { from, stream, received: 0, written: 0, isComplete: false };
    }
    const transfer = this.#transfer;
    if (transfer?.from !== from || transfer.stream !== stream || transfer.received !== number - 1) {
      this.#host.sendBulk(from, { kind: 'snapshot-failed', stream, reason: 'not expected' });
      return;
    }
    transfer.received = number;
    transfer.isComplete = bytes.length === 0;
    this.#work = this.#work
      .then(() => (transfer === this.#transfer ? this.#write(transfer, bytes) : undefined))
      .catch((error: Error) => this.#failed(transfer, error));
  }

  async #write(transfer: Incoming, bytes: Uint8Array): Promise<void> {
    const { settings, snapshots } = this.#host;
    const { from, stream } = transfer;
    const path = join(settings.directory, RECEIVED_SNAPSHOT);
    if (transfer.written === 0) {
      await this.#closeFile();
      this.#file = await open(path, 'w', 0o600);
    }
    if (bytes.length > 0) {
      await this.#file!.appendFile(bytes);
      this.#host.sendBulk(from, { kind: 'snapshot-ack', stream, number: ++transfer.written });
      return;
    }
    await this.#file!.sync();
    await this.#closeFile();
    const snapshot = await verifySnapshot(path, settings.cluster);
    await snapshots.install(snapshot);
    this.#transfer = undefined;
    this.#host.sendBulk(from, { kind: 'snapshot-installed', stream, index: snapshot.meta.index });
  }

  #failed(transfer: Incoming, error: Error): void {
    const { from, stream } = transfer;
    const reason = error instanceof NodeError && error.code === 'DAMAGED' ? DAMAGED : error.message;
    if (transfer === this.#transfer) this.#transfer = undefined;
    this.#host.settings.log(`cannot receive a snapshot from member ${from}: ${reason}`);
    this.#host.sendBulk(from, { kind: 'snapshot-failed', stream, reason });
  }

  /** A large snapshot takes long to install, and the sender must go on waiting. */
  tick(): void {
    if (!this.#transfer?.isComplete) return;
    const { from, stream, written } = this.#transfer;
    this.#host.sendBulk(from, { kind: 'snapshot-ack', stream, number: written });
  }

  async close(): Promise<void> {
    this.#transfer = undefined;
    await this.#work;
    await this.#closeFile();
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}
