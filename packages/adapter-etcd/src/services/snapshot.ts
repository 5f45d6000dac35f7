import { createHash } from 'node:crypto';
import { type CheckpointSnapshot, EMPTY_BYTES } from '@lockstep/model';
import { backupBytes } from '@lockstep/replica';
import { PAGE_BYTES } from '../backup/bolt-page.ts';
import { BoltWriter, type PageSink } from '../backup/bolt-writer.ts';
import { writeBuckets } from '../backup/view-buckets.ts';
import type { SnapshotRequest, SnapshotResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { etcdExtension } from '../procedures/procedures.ts';
import { type Call, type Output, rpcError } from '../wire/call.ts';
import { etcdErrorOf, StatusCode } from '../wire/errors.ts';

const BLOB_BYTES = 32 * 1024;
/** Reading pauses while this much waits for the client. */
const UNSENT_BYTES_MAX = 1024 * 1024;

/**
 * Streams the state as an etcd database file, followed by its SHA-256. The file has everything
 * committed before the request or, without a quorum, what this member has.
 *
 * A Lockstep snapshot with all protocols' data follows the database's last page. etcd overwrites it
 * as free space. A bucket would stay in etcd's quota, and return outdated in etcd's own snapshots.
 */
export function streamSnapshot(
  server: EtcdServer,
  _request: SnapshotRequest,
  call: Output<SnapshotResponse>,
): void {
  const stream = (): void => streamCheckpoint(server, call);
  if (server.hasLeader) server.readIndex(stream, stream);
  else stream();
}

function streamCheckpoint(server: EtcdServer, call: Output<SnapshotResponse>): void {
  server.replica.viewCheckpoint((error, view) => {
    if (error !== undefined) {
      call.end(rpcError(etcdErrorOf(error)));
      return;
    }
    const stream = new SnapshotStream(call, view, storageVersion(server.settings.version));
    stream
      .run(() => getsAllProtocols(server, call))
      .then(
        () => call.end(),
        (reason: Error) => call.end({ code: StatusCode.Unavailable, message: reason.message }),
      );
  });
}

/** It is all or none, because the state also has what protocols share, such as bridged locks. */
function getsAllProtocols({ settings }: EtcdServer, { connection }: Call): boolean {
  const { otherProtocols } = settings;
  if (otherProtocols === undefined) return false;
  const closed: string[] = [];
  for (const name of otherProtocols.used())
    if (!connection?.mayReadProtocol?.(name)) closed.push(name);
  otherProtocols.saved(closed);
  return closed.length === 0;
}

/** The file format's version: `3.6.0` for 3.6.14. */
export function storageVersion(version: string): string {
  return `${version.split('.').slice(0, 2).join('.')}.0`;
}

class SnapshotStream {
  readonly #call: Output<SnapshotResponse>;
  readonly #view: CheckpointSnapshot;
  readonly #version: string;
  readonly #hash = createHash('sha256');
  #blob: Uint8Array[] = [];
  #blobBytes = 0;
  #remainingBytes = 0;
  #unsentBytes = 0;
  #drained: (() => void) | undefined;

  constructor(call: Output<SnapshotResponse>, view: CheckpointSnapshot, version: string) {
    this.#call = call;
    this.#view = view;
    this.#version = version;
    call.onCancelled(() => this.#drained?.());
  }

  /** The first pass measures the size, which the first message needs. The second pass sends. */
  async run(getsState: () => boolean): Promise<void> {
    try {
      const hasState = getsState();
      const pages = await this.#write(0, () => {});
      const stateBytes = hasState ? await this.#writeState(() => {}) : 0;
      this.#remainingBytes = pages * PAGE_BYTES + stateBytes;
      await this.#write(pages, (bytes) => this.#add(bytes()));
      if (hasState) await this.#writeState((bytes) => this.#add(bytes));
      this.#flush();
      this.#send(this.#hash.digest());
    } finally {
      this.#view.close();
    }
  }

  async #write(pages: number, sink: PageSink): Promise<number> {
    const file = new BoltWriter(sink, pages);
    await writeBuckets(this.#view, etcdExtension, file, () => this.#pause());
    return file.finish();
  }

  /** Returns the size. It fills whole pages, because etcd finds the hash by the file's size. */
  async #writeState(sink: (bytes: Uint8Array) => void): Promise<number> {
    let size = 0;
    this.#view.seek(EMPTY_BYTES);
    for await (const bytes of backupBytes(this.#view)) {
      sink(bytes);
      size += bytes.length;
      await this.#pause();
    }
    const padded = Math.ceil(size / PAGE_BYTES) * PAGE_BYTES;
    sink(new Uint8Array(padded - size));
    return padded;
  }

  #add(bytes: Uint8Array): void {
    this.#blob.push(bytes);
    this.#blobBytes += bytes.length;
    if (this.#blobBytes >= BLOB_BYTES) this.#flush();
  }

  #flush(): void {
    const bytes = Buffer.concat(this.#blob);
    this.#blob = [];
    this.#blobBytes = 0;
    this.#hash.update(bytes);
    for (let at = 0; at < bytes.length; at += BLOB_BYTES) {
      const blob = bytes.subarray(at, at + BLOB_BYTES);
      this.#remainingBytes -= blob.length;
      this.#send(blob);
    }
  }

  #send(blob: Buffer): void {
    const response = {
      header: undefined,
      remainingBytes: this.#remainingBytes,
      blob,
      version: this.#version,
    };
    const bytes = this.#call.send(response, () => {
      this.#unsentBytes -= bytes;
      if (this.#unsentBytes < UNSENT_BYTES_MAX / 2) this.#drained?.();
    });
    this.#unsentBytes += bytes;
  }

  /** Runs between pages. Waits for a slow client, and throws if it has disconnected. */
  async #pause(): Promise<void> {
    if (this.#unsentBytes > UNSENT_BYTES_MAX && !this.#call.cancelled) {
      await new Promise<void>((resolve) => {
        this.#drained = resolve;
      });
      this.#drained = undefined;
    }
    if (this.#call.cancelled) throw new Error('the client disconnected');
  }
}
