// Runs on every member. See docs/decisions/0019-continuous-backup.md.
import { setTimeout as delay } from 'node:timers/promises';
import { SINCE, type Timer } from '@lockstep/model';
import {
  type ArchiverOptions,
  type ArchiverStatus,
  ArchiveState,
  HOUR_MS,
} from './archive-state.ts';
import { ArchiveWriter, REPAIR_PAUSE_MS } from './archive-writer.ts';
import type { Run } from './job.ts';
import { Rank } from './peers.ts';
import { isBroken, reliable } from './progress.ts';

const TICK_MS = 500;
/** At the start, a member waits this long to hear from the others. */
const START_MS = 1500;
const LAST_UPLOAD_MS = 2000;

/** Backs up the cluster's snapshots and committed log, or stands by: decides which job is due. */
export class Archiver {
  readonly #state: ArchiveState;
  readonly #writer: ArchiveWriter;
  #timer: Timer;
  #isClosed = false;
  #hadFailed = false;
  /** Undefined until a new member has the cluster's state. */
  #level: number | undefined;
  /** A snapshot from here on spares a restore the entries of the lower feature level. */
  #levelIndex = 0;

  constructor(options: ArchiverOptions) {
    this.#state = new ArchiveState(options);
    this.#writer = new ArchiveWriter(this.#state);
    const { appliedIndex, featureLevel } = options.replica.state;
    if (appliedIndex > 0) this.#level = featureLevel;
    this.#timer = options.clock.setTimer(TICK_MS, () => this.#tick());
  }

  status(): ArchiverStatus {
    return this.#state.status();
  }

  /** Tries briefly to store the last changes. Call it before the replica closes. */
  async close(): Promise<void> {
    const state = this.#state;
    this.#timer.cancel();
    this.#isClosed = true;
    const { log } = state.jobs;
    let isOver = false;
    const finish = async (): Promise<void> => {
      await log.running;
      if (isOver || state.rank > Rank.Able || !state.seesTimeline) return;
      await log.start((run) => this.#writer.storeLog(run, () => state.tail.behindMs !== undefined));
    };
    await Promise.race([finish(), delay(LAST_UPLOAD_MS, undefined, { ref: false })]);
    isOver = true;
    for (const job of Object.values(state.jobs)) job.cancel();
    state.tail.close();
    state.peers.close();
    state.options.target.close();
  }

  #tick(): void {
    const state = this.#state;
    const { replica, clock } = state.options;
    const { log, snapshot, reading, sweep, retention } = state.jobs;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    for (const job of Object.values(state.jobs)) job.tick(TICK_MS);
    // When the target is back, nothing should wait out a long pause.
    if (this.#hadFailed && !state.hasFailed)
      for (const job of Object.values(state.jobs)) job.endPause();
    this.#hadFailed = state.hasFailed;
    state.exchange();
    if (replica.joined) this.#followLevel();
    if (this.#hasRepairLasted) this.#writer.repaired.pauseMs = 0;
    const isStarting = clock.monotonicMs() - state.startedMs < START_MS;
    if (isStarting && replica.state.members().length > 1) return;
    if (!replica.joined || !replica.serving || state.directory === '') return;
    if (!state.uploads || state.lacksKey) {
      for (const job of [snapshot, reading, sweep, retention]) job.failure = undefined;
      if (log.isReady) void log.start((run) => this.#writer.probe(run));
      return;
    }
    if (log.isReady) void log.start((run) => this.#writer.upload(run));
    if (!state.seesTimeline) return;
    this.#startChecks();
    if (snapshot.running) return;
    // Deleting comes first, because the target may be full. A repair does not wait for it.
    if (retention.isReady && this.#isRetentionDue)
      void retention.start((run) => this.#writer.prune(run));
    const waits = retention.running && !retention.isStalled && !isBroken(state.progress!);
    if (waits || !snapshot.isReady) return;
    const store = (run: Run) => this.#writer.storeSnapshot(run, () => this.#isSnapshotDue);
    if (!this.#isSnapshotDue) snapshot.failure = undefined;
    else void snapshot.start(store).then(() => this.#startChecks());
  }

  #followLevel(): void {
    const { appliedIndex, featureLevel } = this.#state.options.replica.state;
    if (featureLevel > (this.#level ?? featureLevel)) this.#levelIndex = appliedIndex;
    this.#level = featureLevel;
  }

  #startChecks(): void {
    const state = this.#state;
    const { listing, sweep } = state.jobs;
    const checks = state.checks;
    if (checks === undefined || state.progress?.snapshot === undefined) return;
    if (this.#isClosed || !state.seesArchive) return;
    if (listing.isReady && (checks.isListingDue || listing.failure !== undefined)) {
      void listing.start((run) => checks.list(run)).then(() => this.#startReading());
    }
    this.#startReading();
    if (sweep.isReady && checks.isSweepDue) void sweep.start((run) => checks.sweep(run));
  }

  #startReading(): void {
    const [checks, { reading }] = [this.#state.checks, this.#state.jobs];
    if (this.#isClosed || !checks || !(checks.isReadingDue || reading.failure)) return;
    if (reading.isReady) void reading.start((run) => checks.readChain(run));
  }

  get #repairAgeMs(): number {
    return this.#state.options.clock.monotonicMs() - this.#writer.repaired.atMs;
  }

  get #hasRepairLasted(): boolean {
    const listedMs = this.#state.checks?.ages.listedMs;
    if (listedMs === undefined || reliable(this.#state.progress!).end === undefined) return false;
    return this.#repairAgeMs - listedMs >= REPAIR_PAUSE_MS;
  }

  get #isSnapshotDue(): boolean {
    const state = this.#state;
    const { replica, snapshotIntervalMs, retentionMs } = state.options;
    const { snapshot, end, keys, level = SINCE.snapshotLevels - 1 } = state.progress!;
    if (!state.mayStore) return false;
    if (isBroken(state.progress!) && this.#repairAgeMs < this.#writer.repaired.pauseMs)
      return false;
    if (snapshot === undefined || end === undefined || isBroken(state.progress!)) return true;
    if (replica.state.appliedIndex <= snapshot.last) return false;
    // The lower levels are in no summary, so only `#levelIndex` shows a rise among them.
    if (level < replica.state.featureLevel || snapshot.last < this.#levelIndex) return true;
    if (keys !== state.keys || !(state.continues(end) || state.continues(snapshot))) return true;
    const isUnchanged = replica.state.revision === snapshot.revision;
    const ageMs = Math.abs(replica.state.wall - snapshot.wallMax);
    return ageMs >= Math.max(snapshotIntervalMs, isUnchanged ? retentionMs : 0);
  }

  get #isRetentionDue(): boolean {
    const { clock, snapshotIntervalMs } = this.#state.options;
    const pauseMs = Math.min(HOUR_MS, snapshotIntervalMs);
    if (this.#state.progress!.snapshot === undefined) return false;
    return clock.monotonicMs() - this.#writer.prunedMs >= pauseMs;
  }
}
