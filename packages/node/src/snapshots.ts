// Takes and installs snapshots, one at a time, and shortens the log.
//
// The log keeps the entries since the snapshot before the last, for members that lag a little. A
// snapshot is renamed into place before the log drops what it replaces, so a crash loses nothing.
import { open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Raft } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';
import { syncName } from '@lockstep/storage/internal';
import type { Applier } from './applier.ts';
import { RECEIVED_SNAPSHOT, SNAPSHOT, WRITTEN_SNAPSHOT } from './directory.ts';
import { wrapped } from './errors.ts';
import type { Chunk, Settings, StateMachine } from './options.ts';
import { blocksOf, type Snapshot, type SnapshotHeader, SnapshotWriter } from './snapshot-file.ts';

/** A transfer needs the entries after its snapshot. The log may grow by this factor for it. */
const TRANSFER_PATIENCE = 4;

export interface SnapshotHost {
  readonly settings: Settings;
  readonly machine: StateMachine<unknown>;
  readonly raft: Raft;
  readonly log: LogStore;
  readonly applier: Applier;
  readonly isStopped: boolean;
  wake(): void;
  fail(error: unknown): void;
}

const isChunk = (value: unknown): value is Chunk =>
  typeof value === 'string' || value instanceof Uint8Array;

export class Snapshots {
  /** Settles when the work that has begun is over. It never rejects. */
  idle: Promise<void> = Promise.resolve();
  /** The user's state is neither the old nor the new one. */
  isRestoring = false;
  /** The file has been found damaged, so a new snapshot is due at once. */
  isDamaged = false;
  readonly #host: SnapshotHost;
  #saved: Snapshot | undefined;
  /** `Applier.bytes` at that snapshot. */
  #savedBytes = 0;
  #tasks = 0;

  constructor(host: SnapshotHost) {
    this.#host = host;
  }

  #path(name: string): string {
    return join(this.#host.settings.directory, name);
  }

  #enqueue(task: () => Promise<void>): Promise<void> {
    const host = this.#host;
    this.#tasks++;
    this.idle = this.idle
      .then(() => (host.isStopped ? undefined : task()))
      .catch((error) => host.fail(wrapped('IO', 'a snapshot failed', error)))
      .then(() => {
        this.#tasks--;
        host.wake();
      });
    return this.idle;
  }

  /** A large state is written less often, so that snapshots never cost more than the log does. */
  takeIfDue(isSending: boolean): void {
    const { settings, applier } = this.#host;
    const interval = Math.max(settings.snapshotBytes, this.#saved?.sizeBytes ?? 0);
    const dueBytes = this.#savedBytes + interval * (isSending ? TRANSFER_PATIENCE : 1);
    if (this.#tasks > 0 || (applier.bytes < dueBytes && !this.isDamaged)) return;
    void this.#enqueue(() => this.#take());
  }

  async #take(): Promise<void> {
    const { settings, raft, log, applier } = this.#host;
    const file = await open(this.#path(WRITTEN_SNAPSHOT), 'w', 0o600);
    const writer = new SnapshotWriter(file);
    const { index, term, bytes, members } = applier;
    const meta = { index, term, configuration: raft.status().configuration };
    const header = { cluster: settings.cluster, meta, members: [...members.values()] };
    try {
      await this.#write(writer, header);
    } finally {
      await file.close();
    }
    if (this.#host.isStopped) return;
    await this.#publish(WRITTEN_SNAPSHOT);
    const previous = this.#saved?.meta;
    this.#saved = { ...header, sizeBytes: writer.sizeBytes };
    this.#savedBytes = bytes;
    this.isDamaged = false;
    // The log may not have restarted yet after an installed snapshot.
    if (this.#host.isStopped || !previous || log.term(previous.index) !== previous.term) return;
    log.compact(previous.index, previous.term, previous.configuration);
  }

  async #write(writer: SnapshotWriter, header: SnapshotHeader): Promise<void> {
    const host = this.#host;
    host.applier.isPaused = true;
    await writer.add(Buffer.from(JSON.stringify(header)));
    for await (const chunk of this.#chunks()) {
      if (host.isStopped) return;
      await writer.add(typeof chunk === 'string' ? Buffer.from(chunk) : chunk);
    }
    this.#resume();
    await writer.end();
  }

  async *#chunks(): AsyncGenerator<Chunk> {
    try {
      const state = this.#host.machine.snapshot();
      if (state instanceof Promise)
        throw new Error('it returned a promise; use an async generator');
      // An iterator reads the state bit by bit. Bytes may be the state itself, so they are copied.
      const isWhole = isChunk(state) || Array.isArray(state);
      const chunks = isWhole ? [state].flat().map(copyOf) : state;
      if (isWhole) this.#resume();
      for await (const chunk of chunks) {
        if (!isChunk(chunk))
          throw new Error(`a chunk is of type ${typeof chunk}, not text or bytes`);
        yield chunk;
      }
    } catch (error) {
      throw wrapped('STATE_MACHINE', 'snapshot failed', error);
    }
  }

  #resume(): void {
    this.#host.applier.isPaused = false;
    this.#host.wake();
  }

  /** Replaces the state with the verified, durable file that was received, unless that is older. */
  install(snapshot: Snapshot): Promise<void> {
    return this.#enqueue(async () => {
      const { raft, applier, settings } = this.#host;
      if (raft.role === 'leader' || snapshot.meta.index <= applier.index) {
        await rm(this.#path(RECEIVED_SNAPSHOT));
        return;
      }
      applier.isPaused = true;
      await this.#publish(RECEIVED_SNAPSHOT);
      await this.restore(snapshot);
      settings.log(`installed a snapshot at index ${snapshot.meta.index}`);
    });
  }

  /** Loads the snapshot file, whose header this is. */
  async restore(snapshot: Snapshot): Promise<void> {
    const { machine, applier } = this.#host;
    const chunks = blocksOf(this.#path(SNAPSHOT), 1);
    this.isRestoring = true;
    try {
      await machine.restore(chunks);
      // A `restore` that forgets to await would otherwise go on with a part of the state.
      if (!(await chunks.next()).done) throw new Error('it returned before it had read all chunks');
    } catch (error) {
      throw wrapped('STATE_MACHINE', 'restore failed', error);
    } finally {
      await chunks.return(undefined);
    }
    if (this.#host.isStopped) return;
    this.isRestoring = false;
    this.#saved = snapshot;
    this.#savedBytes = applier.bytes;
    applier.skipTo(snapshot);
    this.#resume();
  }

  async #publish(name: string): Promise<void> {
    await rename(this.#path(name), this.#path(SNAPSHOT));
    syncName(this.#path(SNAPSHOT));
  }
}

function copyOf(chunk: unknown): unknown {
  return chunk instanceof Uint8Array ? Buffer.from(chunk) : chunk;
}
