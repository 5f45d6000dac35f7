import { createHash } from 'node:crypto';
import type { CheckpointSnapshot } from '@lockstep/model';
import { PAGE_BYTES } from '../backup/bolt-page.ts';
import { BoltWriter, type PageSink } from '../backup/bolt-writer.ts';
import { writeBuckets } from '../backup/view-buckets.ts';
import type { SnapshotRequest, SnapshotResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { etcdExtension } from '../procedures/procedures.ts';
import { type Output, rpcError } from '../wire/call.ts';
import { etcdErrorOf, StatusCode } from '../wire/errors.ts';

const BLOB_BYTES = 32 * 1024;
/** Reading pauses while this much waits for the client. */
const UNSENT_BYTES_MAX = 1024 * 1024;

/**
 * Streams the state as an etcd database file, followed by its SHA-256. The file has everything
 * committed before the request or, without a quorum, what this member has.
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
  server.replica.viewImage((error, view) => {
    if (error !== undefined) {
      call.end(rpcError(etcdErrorOf(error)));
      return;
    }
    new SnapshotStream(call, view, storageVersion(server.settings.version)).run().then(
      () => call.end(),
      (reason: Error) => call.end({ code: StatusCode.Unavailable, message: reason.message }),
    );
  });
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
  #blob: Buffer[] = [];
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
  async run(): Promise<void> {
    try {
      const pages = await this.#write(0, () => {});
      this.#remainingBytes = pages * PAGE_BYTES;
      await this.#write(pages, (bytes) => this.#add(bytes()));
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

  #add(bytes: Buffer): void {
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
