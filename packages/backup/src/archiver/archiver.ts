// Runs on every member. See docs/decisions/0019-continuous-backup.md.
import { setTimeout as delay } from 'node:timers/promises';
import { type Clock, type MemberId, type Timer, utf8Bytes } from '@lockstep/model';
import { hasJoined, type MemberReplica } from '@lockstep/replica';
import type { AnyKeyspace } from '@lockstep/state-machine';
import {
  type Cipher,
  encodePiece,
  MEMBERS_PREFIX,
  memberFileName,
  parsePieceName,
  pieceName,
} from '../format/index.ts';
import type { Target } from '../target/target.ts';
import { Job } from './job.ts';
import { Journal } from './journal.ts';
import { Peers, Rank } from './peers.ts';
import { type Point, type Progress, pointOf } from './progress.ts';
import { prune } from './retention.ts';
import { logPiece, type Piece, withSnapshotPiece } from './source.ts';
import { keysOf, survey } from './survey.ts';

export interface ArchiverOptions {
  readonly replica: MemberReplica;
  readonly clock: Clock;
  readonly target: Target;
  readonly encryption?:
    | { readonly recipients: readonly string[]; readonly cipher: Cipher }
    | undefined;
  /** The keyspaces whose large deletions are listed. */
  readonly keyspaces: readonly AnyKeyspace[];
  readonly snapshotIntervalMs: number;
  readonly retentionMs: number;
  readonly say: (level: 'info' | 'warn', text: string) => void;
}

export interface ArchiverStatus {
  readonly uploader: MemberId;
  readonly progress: Progress | undefined;
  /** The age of the oldest change that is not stored; 0 if there is none. */
  readonly behindMs: number;
  readonly failure: string | undefined;
  readonly failures: number;
  /** What this member does not share with the uploader. */
  readonly differs: 'target' | 'keys' | undefined;
  /** Connected members that run no backup. */
  readonly silent: readonly MemberId[];
}

const TICK_MS = 500;
/** Leaves 6 of the promised 10 s for a change of the uploader, and for the upload. */
const LOG_DELAY_MS = 4000;
/** Entries that only renew leases are stored this often. */
const IDLE_DELAY_MS = 10 * 60_000;
const CHECK_MS = 5 * 60_000;
const RECHECK_MS = 5000;
const RETENTION_CHECK_MS = 60 * 60_000;
/** At the start, a member waits this long to hear from the others. */
const START_MS = 1500;
const LAST_UPLOAD_MS = 2000;

/** Stores the cluster's snapshots and committed log in a target, or stands by to do so. */
export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #keys: string;
  readonly #journal: Journal;
  readonly #peers: Peers;
  readonly #jobs: Readonly<Record<'log' | 'snapshot' | 'retention', Job>>;
  readonly #abort = new AbortController();
  readonly #startedMs: number;
  #timer: Timer;
  #progress: Progress | undefined;
  #uploader: MemberId = 0;
  #hasOtherKeys = false;
  #seesArchive = true;
  #checked = { subject: '', atMs: 0 };
  #prunedMs = Number.NEGATIVE_INFINITY;

  constructor(options: ArchiverOptions) {
    const { replica, clock } = options;
    this.#options = options;
    this.#keys = keysOf(options.encryption?.recipients ?? []);
    this.#journal = new Journal(replica, clock, options.keyspaces);
    this.#peers = new Peers(replica, clock);
    const job = (pauseMsMax: number): Job => new Job(clock, pauseMsMax);
    this.#jobs = { log: job(4000), snapshot: job(60_000), retention: job(10 * 60_000) };
    this.#startedMs = clock.monotonicMs();
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
  }

  status(): ArchiverStatus {
    const jobs = Object.values(this.#jobs);
    return {
      uploader: this.#uploader,
      progress: this.#progress,
      behindMs: this.#journal.behindMs ?? 0,
      failure: jobs.find((job) => job.failure !== undefined)?.failure,
      failures: jobs.reduce((sum, job) => sum + job.failures, 0),
      differs: this.#hasOtherKeys ? 'keys' : this.#seesArchive ? undefined : 'target',
      silent: this.#peers.silent,
    };
  }

  /** Tries briefly to store the last changes. Call it before the replica closes. */
  async close(): Promise<void> {
    this.#timer.cancel();
    const { log } = this.#jobs;
    const finish = async (): Promise<void> => {
      await log.running;
      if (this.#rank !== Rank.Able || !this.#isChecked) return;
      await this.#storeLog(() => this.#journal.behindMs !== undefined).catch(() => {});
    };
    await Promise.race([finish(), delay(LAST_UPLOAD_MS, undefined, { ref: false })]);
    this.#abort.abort();
    this.#journal.close();
    this.#peers.close();
    this.#options.target.close();
  }

  #tick(): void {
    const { replica, clock } = this.#options;
    const { log, snapshot, retention } = this.#jobs;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    this.#exchange();
    const isStarting = clock.monotonicMs() - this.#startedMs < START_MS;
    if (isStarting && replica.state.members().length > 1) return;
    if (!hasJoined(replica) || !replica.serving || this.#directory === '') return;
    if (!this.#uploads || this.#lacksKey) {
      snapshot.failure = undefined;
      retention.failure = undefined;
      if (log.isReady) log.start(() => this.#check());
      return;
    }
    if (log.isReady) log.start(() => this.#upload());
    if (!this.#isChecked || snapshot.running || retention.running) return;
    // Deleting comes first, because the target may be full.
    if (retention.isReady && this.#isRetentionDue) retention.start(() => this.#prune());
    else if (snapshot.isReady && this.#isSnapshotDue) snapshot.start(() => this.#storeSnapshot());
  }

  #exchange(): void {
    const peers = this.#peers;
    const own = { rank: this.#rank, keys: this.#keys, progress: this.#progress };
    this.#uploader = peers.exchange(own);
    const theirs = peers.reportOf(this.#uploader);
    this.#progress =
      theirs?.progress ?? this.#progress ?? peers.reports.find((one) => one.progress)?.progress;
    this.#journal.stored(this.#progress?.end?.last ?? 0);
    this.#hasOtherKeys = this.#lacksKey || (theirs !== undefined && theirs.keys !== this.#keys);
  }

  get #uploads(): boolean {
    return this.#uploader === this.#options.replica.member;
  }

  /** A member without a key never stores in the clear what another would encrypt. */
  get #lacksKey(): boolean {
    if (this.#keys !== '') return false;
    const { reports } = this.#peers;
    const hearsAll = reports.length >= this.#options.replica.state.members().length - 1;
    return reports.some(({ keys }) => keys !== '') || (!hearsAll && Boolean(this.#progress?.keys));
  }

  get #directory(): string {
    const { state, member } = this.#options.replica;
    return state.members().find(({ id }) => id === member)?.dataDirectory ?? '';
  }

  get #rank(): number {
    const end = this.#progress?.end;
    if (this.#hasOtherKeys || !this.#seesArchive) return Rank.Differs;
    if (this.#jobs.log.failure !== undefined) return Rank.Failing;
    return end === undefined || this.#continues(end) ? Rank.Able : Rank.LacksLog;
  }

  #continues(point: Point): boolean {
    return this.#journal.has(point.last + 1);
  }

  get #isChecked(): boolean {
    return this.#seesArchive && this.#progress !== undefined && this.#checked.subject !== '';
  }

  /** Finds out whether this member sees the newest pieces, and whether it can write beside them. */
  async #check(): Promise<void> {
    const { target, clock } = this.#options;
    const { signal } = this.#abort;
    const hasFailed = this.#jobs.log.failure !== undefined;
    if (this.#progress === undefined) {
      if (hasFailed) await target.list(MEMBERS_PREFIX, signal);
      return;
    }
    const { timeline, snapshot, end } = this.#progress;
    const subject = `${this.#uploader} ${timeline} ${snapshot?.name}`;
    const atMs = clock.monotonicMs();
    const pauseMs = hasFailed ? 0 : this.#seesArchive ? CHECK_MS : RECHECK_MS;
    if (subject === this.#checked.subject && atMs - this.#checked.atMs < pauseMs) return;
    let seesArchive = true;
    for (const name of new Set([snapshot?.name, end?.name])) {
      if (name !== undefined) seesArchive &&= (await target.list(name, signal)).length > 0;
    }
    this.#seesArchive = seesArchive;
    this.#checked = { subject, atMs };
    // Before the first snapshot, a follower cannot tell whether this is the uploader's target.
    if (seesArchive && (snapshot !== undefined || this.#uploads)) await this.#enter(timeline);
  }

  async #enter(timeline: string): Promise<void> {
    const name = memberFileName(timeline, this.#directory);
    await this.#options.target.put(name, [utf8Bytes('\n')], this.#abort.signal);
  }

  async #upload(): Promise<void> {
    const { replica, target, say } = this.#options;
    if (this.#progress === undefined || !this.#seesArchive) {
      const found = await survey({
        replica,
        journal: this.#journal,
        target,
        signal: this.#abort.signal,
      });
      if (!this.#uploads) return;
      if (found.end === undefined) await this.#enter(found.timeline);
      say('info', `Backing up to ${target.url}, as cluster ${found.timeline}.`);
      this.#progress = found;
      this.#seesArchive = true;
      this.#journal.stored(found.end?.last ?? 0);
    }
    await this.#check();
    // The next tick chooses a better member, if there is one.
    if (!this.#seesArchive || this.#lacksKey) return;
    await this.#storeLog((end) => {
      const { behindMs = -1, hasWholePiece } = this.#journal;
      const isOld = Math.abs(replica.state.wall - end.wallMax) >= IDLE_DELAY_MS;
      return behindMs >= LOG_DELAY_MS || hasWholePiece || isOld;
    });
  }

  async #storeLog(isDue: (end: Point) => boolean): Promise<void> {
    const { replica, say } = this.#options;
    for (;;) {
      const { timeline, snapshot, end } = this.#progress ?? {};
      if (timeline === undefined || snapshot === undefined || end === undefined) return;
      if (!this.#continues(end)) {
        if (!this.#continues(snapshot)) return;
        const gap = `entries ${end.last + 1} to ${snapshot.last}`;
        say('warn', `The backup has a gap: no member kept ${gap}. It resumes with a snapshot.`);
        this.#advance(timeline, { end: snapshot });
      } else if (replica.state.appliedIndex > end.last && isDue(end)) {
        const piece = await logPiece(this.#journal, end.last + 1);
        this.#advance(timeline, { end: await this.#put(timeline, piece) });
      } else return;
    }
  }

  get #isSnapshotDue(): boolean {
    const { replica, snapshotIntervalMs, retentionMs } = this.#options;
    const { snapshot, end, keys } = this.#progress!;
    if (snapshot === undefined || end === undefined) return true;
    if (replica.state.appliedIndex <= snapshot.last) return false;
    if (keys !== this.#keys || !(this.#continues(end) || this.#continues(snapshot))) return true;
    const isUnchanged = replica.state.revision === snapshot.revision;
    const ageMs = Math.abs(replica.state.wall - snapshot.wallMax);
    return ageMs >= Math.max(snapshotIntervalMs, isUnchanged ? retentionMs : 0);
  }

  async #storeSnapshot(): Promise<void> {
    await this.#jobs.log.running;
    const { timeline, oldest, end } = this.#progress!;
    const snapshot = await withSnapshotPiece(this.#options.replica, async (piece) => {
      // If the cluster were lost now, a log that ends before the snapshot would stay a gap.
      await this.#storeLog(({ last }) => last < piece.summary.last);
      return this.#put(timeline, piece);
    });
    const first = end === undefined && { end: snapshot };
    this.#advance(timeline, { snapshot, oldest: oldest ?? snapshot, keys: this.#keys, ...first });
  }

  get #isRetentionDue(): boolean {
    const { clock, snapshotIntervalMs, retentionMs } = this.#options;
    const { oldest, snapshot } = this.#progress!;
    if (oldest === undefined || oldest.name === snapshot?.name) return false;
    const pauseMs = Math.min(RETENTION_CHECK_MS, snapshotIntervalMs);
    const mayExpire = clock.wallMs() - oldest.wallMax > retentionMs;
    return mayExpire && clock.monotonicMs() - this.#prunedMs >= pauseMs;
  }

  async #prune(): Promise<void> {
    const { replica, target, clock, retentionMs } = this.#options;
    const { signal } = this.#abort;
    const { timeline } = this.#progress!;
    // The log's wall time is the members' median, so one clock that is ahead deletes nothing early.
    const now = { wall: Math.min(clock.wallMs(), replica.state.wall), time: replica.state.time };
    const oldest = await prune(target, timeline, now, retentionMs, signal);
    if (oldest !== undefined) this.#advance(timeline, { oldest: pointOf(oldest) });
    this.#prunedMs = clock.monotonicMs();
  }

  async #put(timeline: string, piece: Piece): Promise<Point> {
    const { target, encryption } = this.#options;
    const summary = { ...piece.summary, timeline, recipients: encryption?.recipients ?? [] };
    const name = pieceName(summary);
    // If the name is taken, another member or attempt has stored the same entries.
    await target.put(
      name,
      encodePiece(summary, piece.content, encryption?.cipher),
      this.#abort.signal,
    );
    return pointOf(parsePieceName(name)!);
  }

  #advance(timeline: string, change: Partial<Progress>): void {
    if (this.#progress?.timeline !== timeline) return;
    this.#progress = { ...this.#progress, ...change };
    this.#journal.stored(this.#progress.end?.last ?? 0);
  }
}
