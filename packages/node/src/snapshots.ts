// Takes and installs snapshots, one at a time, and shortens the log.
//
// The log keeps the entries since the snapshot before the last, for members that lag a little. A
// snapshot is renamed into place before the log drops what it replaces, so a crash loses nothing.
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Index, MemberId } from '@lockstep/model';
import type { Raft } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';
import { syncName } from '@lockstep/storage';
import type { Applier } from './applier.ts';
import { RECEIVED_SNAPSHOT, SNAPSHOT, WRITTEN_SNAPSHOT } from './directory.ts';
import { wrapped } from './errors.ts';
import { chunksOf, hashOf, restoreFrom } from './machine.ts';
import type { Settings, StateMachine } from './options.ts';
import { blocksOf, type Snapshot, writeSnapshot } from './snapshot-file.ts';

/** For a member that got a snapshot, the log may grow to the larger of these two multiples. */
const KEPT_TIMES_SNAPSHOT_BYTES = 64;
const KEPT_TIMES_SNAPSHOT_SIZE = 6;

export interface SnapshotHost {
  readonly settings: Settings;
  readonly machine: StateMachine<unknown>;
  readonly raft: Raft;
  readonly log: LogStore;
  readonly applier: Applier;
  readonly comparisons: { request(): void; distrust(): void };
  readonly isStopped: boolean;
  wake(): void;
  fail(error: unknown): void;
}

export class Snapshots {
  /** Settles when the work that has begun is over. It never rejects. */
  idle: Promise<void> = Promise.resolve();
  /** The user's state is neither the old nor the new one. */
  isRestoring = false;
  /** The file has been found damaged, so a new snapshot is due at once. */
  isDamaged = false;
  /** The members that were sent a snapshot, and may still need the entries after it. */
  readonly receivers = new Set<MemberId>();
  readonly #host: SnapshotHost;
  #saved: Snapshot | undefined;
  /** `Applier.bytes` at that snapshot. */
  #savedBytes = 0;
  /** `Applier.bytes` at the start of the log. */
  #firstBytes = 0;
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
  takeIfDue(): void {
    const { settings, applier } = this.#host;
    const interval = Math.max(settings.snapshotBytes, this.#saved?.sizeBytes ?? 0);
    const isDue = applier.bytes >= this.#savedBytes + interval || this.isDamaged;
    if (isDue && this.#tasks === 0) void this.take();
  }

  /** Resolves also if the member stops. */
  take(): Promise<void> {
    return this.#enqueue(() => this.#take());
  }

  async #take(): Promise<void> {
    const host = this.#host;
    const { settings, raft, log, applier } = host;
    applier.isPaused = true;
    const { index, term, bytes, members } = applier;
    const meta = { index, term, configuration: raft.status().configuration };
    const header = { cluster: settings.cluster, meta, members: [...members.values()] };
    const sizeBytes = await writeSnapshot(this.#path(WRITTEN_SNAPSHOT), header, this.#chunks());
    if (host.isStopped) return;
    await this.#publish(WRITTEN_SNAPSHOT);
    const [previous, previousBytes] = [this.#saved?.meta, this.#savedBytes];
    this.#saved = { ...header, sizeBytes };
    this.#savedBytes = bytes;
    this.isDamaged = false;
    if (raft.role === 'leader') host.comparisons.request();
    // The log may not have restarted yet after an installed snapshot.
    if (host.isStopped || !previous || log.term(previous.index) !== previous.term) return;
    if (this.#keepsLog(previous.index, sizeBytes)) return;
    log.compact(previous.index, previous.term, previous.configuration);
    this.#firstBytes = previousBytes;
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunksOf(this.#host.machine, () => this.#resume())) {
      if (this.#host.isStopped) return;
      yield chunk;
    }
  }

  /**
   * Whether a receiver still needs entries up to `index`. Without them, a slow `restore` would be
   * followed by another, for ever. A silent receiver counts, since `restore` may block its thread.
   */
  #keepsLog(index: Index, sizeBytes: number): boolean {
    const { settings, raft, applier } = this.#host;
    const behind = raft.status().peers.filter(({ match }) => match < index);
    for (const id of this.receivers) {
      if (!behind.some((peer) => peer.id === id)) this.receivers.delete(id);
    }
    const bytesMax = Math.max(
      KEPT_TIMES_SNAPSHOT_BYTES * settings.snapshotBytes,
      KEPT_TIMES_SNAPSHOT_SIZE * sizeBytes,
    );
    if (applier.bytes - this.#firstBytes <= bytesMax) return this.receivers.size > 0;
    for (const id of this.receivers) {
      settings.log(
        `member ${id} has not caught up within ${bytesMax} bytes of log, and needs another ` +
          'snapshot; if this repeats, raise snapshotBytes or make restore faster',
      );
    }
    this.receivers.clear();
    return false;
  }

  /** Hashes the state as it is now. `done` is not called if a snapshot replaces it first. */
  hash(done: (hash: string) => void): void {
    const host = this.#host;
    const { applier } = host;
    const { index } = applier;
    applier.heldAt = index;
    const isRead = (): void => {
      applier.heldAt = undefined;
      host.wake();
    };
    void this.#enqueue(async () => {
      if (applier.index === index) done(await hashOf(host.machine, isRead));
    });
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
    const { machine, applier, comparisons } = this.#host;
    this.isRestoring = true;
    comparisons.distrust();
    await restoreFrom(machine, blocksOf(this.#path(SNAPSHOT), 1));
    if (this.#host.isStopped) return;
    this.isRestoring = false;
    this.#saved = snapshot;
    this.#savedBytes = applier.bytes;
    this.#firstBytes = applier.bytes;
    applier.skipTo(snapshot);
    this.#resume();
  }

  async #publish(name: string): Promise<void> {
    await rename(this.#path(name), this.#path(SNAPSHOT));
    syncName(this.#path(SNAPSHOT));
  }
}
