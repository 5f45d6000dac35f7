// Runs on every member. See docs/decisions/0019-continuous-backup.md.
import { setTimeout as delay } from 'node:timers/promises';
import { type Clock, type MemberId, type Timer, utf8Bytes } from '@lockstep/model';
import { hasJoined, type MemberReplica, submitted } from '@lockstep/replica';
import { type AnyKeyspace, encodeAdvanceRevision } from '@lockstep/state-machine';
import {
  type Cipher,
  encodePiece,
  MEMBERS_PREFIX,
  memberFileName,
  parsePieceName,
  pieceName,
} from '../format/index.ts';
import type { Target } from '../target/target.ts';
import { Checks, type CheckTimes } from './checks.ts';
import { disownEarlierAttempts, listPieces, putNote } from './folder.ts';
import { History } from './history.ts';
import { Job, type Run } from './job.ts';
import { Journal } from './journal.ts';
import { Peers, Rank, type Report } from './peers.ts';
import {
  ABANDONED,
  isBroken,
  merged,
  type Point,
  type Progress,
  pointOf,
  reliable,
} from './progress.ts';
import { deleteExpired, findExpired } from './retention.ts';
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
  /** The newest point's pieces are read back within this time. Default: an hour. */
  readonly readWithinMs?: number;
  /** Writes gzip. By default that runs on other threads, which a simulation cannot replay. */
  readonly compress?: Cipher;
}

export interface ArchiverStatus {
  readonly uploader: MemberId;
  /** It has no points while damage is not repaired. */
  readonly progress: Progress | undefined;
  /** The age of the oldest change that is not stored; 0 if there is none. */
  readonly behindMs: number;
  readonly failure: string | undefined;
  readonly failures: number;
  /** What this member does not share with the uploader. */
  readonly differs: 'target' | 'keys' | undefined;
  /** Connected members that run no backup. */
  readonly silent: readonly MemberId[];
  /** How long ago the newest point's pieces were listed and read back. */
  readonly checkAges?: CheckTimes | undefined;
  /** Set if the points are not known to be safe: a check was not made yet, or not in time. */
  readonly unchecked?: 'pending' | 'overdue' | undefined;
}

const TICK_MS = 500;
/** Leaves 6 of the promised 10 s for a change of the uploader, and for the upload. */
const LOG_DELAY_MS = 4000;
/** Entries that only renew leases are stored this often. */
const IDLE_DELAY_MS = 10 * 60_000;
const PROBE_MS = 5 * 60_000;
const PROBE_AGAIN_MS = 5000;
const HOUR_MS = 60 * 60_000;
/** At the start, a member waits this long to hear from the others. */
const START_MS = 1500;
const LAST_UPLOAD_MS = 2000;
/** The pause after a repair. It doubles until a listing this much later finds the repair intact. */
const REPAIR_PAUSE_MS = 10_000;
const REPAIR_PAUSE_MS_MAX = 30 * 60_000;
/** The limit is above those of the built-in targets, whose errors say more. */
const QUICK = { idleMsMax: 40_000, pauseMsMax: 4000 };
/** The last step of an upload can sync the whole file. */
const LARGE = { idleMsMax: 120_000, pauseMsMax: 60_000 };
/** A listing of the whole folder shows no progress until it ends. */
const WHOLE = { idleMsMax: 10 * 60_000, pauseMsMax: 10 * 60_000 };

type JobName = 'log' | 'snapshot' | 'listing' | 'reading' | 'sweep' | 'retention';

/** Stores the cluster's snapshots and committed log in a target, or stands by to do so. */
export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #keys: string;
  readonly #journal: Journal;
  readonly #peers: Peers;
  readonly #history: History;
  readonly #jobs: Readonly<Record<JobName, Job>>;
  readonly #startedMs: number;
  #timer: Timer;
  #progress: Progress | undefined;
  #checks: Checks | undefined;
  /** `#progress` was read from the target, and this cluster is not yet recorded as its writer. */
  #isUnclaimed = false;
  #isClosed = false;
  #hadFailed = false;
  /** The timeline for which this process has stored its member file. */
  #entered = '';
  #uploader: MemberId = 0;
  #hasOtherKeys = false;
  #seesArchive = true;
  #probed = { subject: '', atMs: 0 };
  #repaired = { atMs: Number.NEGATIVE_INFINITY, pauseMs: 0 };
  #prunedMs = Number.NEGATIVE_INFINITY;

  constructor(options: ArchiverOptions) {
    const { replica, clock, target } = options;
    this.#options = options;
    this.#keys = keysOf(options.encryption?.recipients ?? []);
    this.#journal = new Journal(replica, clock, options.keyspaces);
    this.#peers = new Peers(replica, clock);
    this.#history = new History(replica, this.#journal);
    this.#jobs = {
      log: new Job(clock, target, QUICK),
      snapshot: new Job(clock, target, LARGE),
      listing: new Job(clock, target, QUICK),
      reading: new Job(clock, target, { ...LARGE, idleMsMax: QUICK.idleMsMax }),
      sweep: new Job(clock, target, WHOLE),
      retention: new Job(clock, target, WHOLE),
    };
    this.#startedMs = clock.monotonicMs();
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
  }

  status(): ArchiverStatus {
    const jobs = Object.values(this.#jobs);
    const progress = this.#progress && reliable(this.#progress);
    const failure = jobs.find((job) => job.failure !== undefined)?.failure;
    const behindMs = this.#journal.behindMs ?? 0;
    // Unless the backup is just starting, having no point means lacking the cluster's whole life.
    const isStarting = (failure ?? progress?.damage ?? this.#progress?.snapshot) === undefined;
    const lacksAll = progress?.end === undefined && !isStarting;
    return {
      uploader: this.#uploader,
      progress,
      behindMs: lacksAll ? Math.max(behindMs, this.#ageMs) : behindMs,
      failure,
      failures: jobs.reduce((sum, job) => sum + job.failures, 0),
      differs: this.#hasOtherKeys ? 'keys' : this.#seesArchive ? undefined : 'target',
      silent: this.#peers.silent,
      checkAges: this.#checks?.ages,
      unchecked: progress?.end && this.#checks?.unchecked,
    };
  }

  /** The cluster has run for at least this long. */
  get #ageMs(): number {
    const { replica, clock } = this.#options;
    return Math.max(replica.state.time, clock.monotonicMs() - this.#startedMs);
  }

  /** Tries briefly to store the last changes. Call it before the replica closes. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#isClosed = true;
    const { log } = this.#jobs;
    let isOver = false;
    const finish = async (): Promise<void> => {
      await log.running;
      if (isOver || this.#rank > Rank.Able || !this.#seesTimeline) return;
      await log.start((run) => this.#storeLog(run, () => this.#journal.behindMs !== undefined));
    };
    await Promise.race([finish(), delay(LAST_UPLOAD_MS, undefined, { ref: false })]);
    isOver = true;
    for (const job of Object.values(this.#jobs)) job.cancel();
    this.#journal.close();
    this.#peers.close();
    this.#options.target.close();
  }

  #tick(): void {
    const { replica, clock } = this.#options;
    const { log, snapshot, reading, sweep, retention } = this.#jobs;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    for (const job of Object.values(this.#jobs)) job.tick(TICK_MS);
    // When the target is back, nothing should wait out a long pause.
    if (this.#hadFailed && !this.#hasFailed)
      for (const job of Object.values(this.#jobs)) job.endPause();
    this.#hadFailed = this.#hasFailed;
    this.#exchange();
    if (this.#hasRepairLasted) this.#repaired.pauseMs = 0;
    const isStarting = clock.monotonicMs() - this.#startedMs < START_MS;
    if (isStarting && replica.state.members().length > 1) return;
    if (!hasJoined(replica) || !replica.serving || this.#directory === '') return;
    if (!this.#uploads || this.#lacksKey) {
      for (const job of [snapshot, reading, sweep, retention]) job.failure = undefined;
      if (log.isReady) void log.start((run) => this.#probe(run));
      return;
    }
    if (log.isReady) void log.start((run) => this.#upload(run));
    if (!this.#seesTimeline) return;
    this.#startChecks();
    if (snapshot.running) return;
    // Deleting comes first, because the target may be full. A repair does not wait for it.
    if (retention.isReady && this.#isRetentionDue) void retention.start((run) => this.#prune(run));
    const waits = retention.running && !retention.isStalled && !isBroken(this.#progress!);
    if (waits || !snapshot.isReady) return;
    if (!this.#isSnapshotDue) snapshot.failure = undefined;
    else void snapshot.start((run) => this.#storeSnapshot(run)).then(() => this.#startChecks());
  }

  #startChecks(): void {
    const { listing, sweep } = this.#jobs;
    const checks = this.#checks;
    if (checks === undefined || this.#progress?.snapshot === undefined) return;
    if (this.#isClosed || !this.#seesArchive) return;
    if (listing.isReady && (checks.isListingDue || listing.failure !== undefined)) {
      void listing.start((run) => checks.list(run)).then(() => this.#startReading());
    }
    this.#startReading();
    if (sweep.isReady && checks.isSweepDue) void sweep.start((run) => checks.sweep(run));
  }

  #startReading(): void {
    const [checks, { reading }] = [this.#checks, this.#jobs];
    if (this.#isClosed || !checks || !(checks.isReadingDue || reading.failure)) return;
    if (reading.isReady) void reading.start((run) => checks.readChain(run));
  }

  #exchange(): void {
    const peers = this.#peers;
    const own: Report = {
      rank: this.#rank,
      keys: this.#keys,
      progress: this.#isUnclaimed ? undefined : this.#progress,
      checks: this.#checks?.ages ?? {},
    };
    this.#uploader = peers.exchange(own);
    const theirs = peers.reportOf(this.#uploader);
    // A survey has replaced what members know who no longer find the archive, or have given it up.
    const others = peers.reports.filter(
      ({ rank, progress }) =>
        !this.#isUnclaimed || (rank < Rank.Differs && progress?.floor !== ABANDONED),
    );
    const first = theirs?.progress ?? own.progress ?? others.find((one) => one.progress)?.progress;
    if (first !== undefined) {
      const agreeing = [own, ...others].filter(
        (one) =>
          one.progress?.timeline === first.timeline && (one.rank < Rank.Differs || one === theirs),
      );
      this.#isUnclaimed = false;
      this.#follow(agreeing.reduce((sum, { progress }) => merged(sum, progress!), first));
      for (const one of agreeing)
        if (one !== own) this.#checks!.adopt(one.checks ?? {}, one === theirs);
    }
    this.#journal.stored(this.#progress?.end);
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
    const { log, listing } = this.#jobs;
    if (this.#hasFailed || log.isStalled || listing.isStalled) return Rank.Failing;
    if (end !== undefined && !this.#continues(end)) return Rank.LacksLog;
    const hasOlderPeer = this.#peers.reports.some(({ checks }) => checks === undefined);
    return hasOlderPeer && this.#seesTimeline ? Rank.Preferred : Rank.Able;
  }

  get #hasFailed(): boolean {
    return (this.#jobs.log.failure ?? this.#jobs.listing.failure) !== undefined;
  }

  #continues(point: Point): boolean {
    return this.#journal.has(point.last + 1);
  }

  get #seesTimeline(): boolean {
    if (!this.#seesArchive || this.#progress === undefined) return false;
    return this.#isUnclaimed || this.#probed.subject !== '';
  }

  get #mayStore(): boolean {
    return !this.#isUnclaimed && this.#progress?.floor !== ABANDONED;
  }

  /** Finds out whether this member sees the newest pieces, and whether it can write beside them. */
  async #probe(run: Run): Promise<void> {
    const { log, listing } = this.#jobs;
    const hasFailed = this.#uploads ? log.failure !== undefined : this.#hasFailed;
    if (this.#progress === undefined) {
      if (hasFailed) await run.list(MEMBERS_PREFIX);
      return;
    }
    const { timeline, snapshot, end } = this.#progress;
    const subject = `${this.#uploader} ${timeline} ${snapshot?.name}`;
    const atMs = this.#options.clock.monotonicMs();
    const pauseMs = hasFailed ? 0 : this.#seesArchive ? PROBE_MS : PROBE_AGAIN_MS;
    if (subject === this.#probed.subject && atMs - this.#probed.atMs < pauseMs) return;
    let seesPieces = true;
    for (const name of new Set([snapshot?.name, end?.name])) {
      if (name !== undefined) seesPieces &&= (await run.list(name)).length > 0;
    }
    this.#seesArchive = seesPieces || (await this.#seesOwnFile(run, timeline));
    this.#probed = { subject, atMs };
    // Before the first snapshot, a follower cannot tell whether this is the uploader's target.
    if (this.#seesArchive && (snapshot || this.#uploads)) await this.#enter(run, timeline);
    if (!this.#uploads && listing.isReady) listing.failure = undefined;
  }

  /** If pieces are missing beside this file, the archive is damaged. Otherwise it is elsewhere. */
  async #seesOwnFile(run: Run, timeline: string): Promise<boolean> {
    if (this.#entered !== timeline) return false;
    return (await run.list(memberFileName(timeline, this.#directory))).length > 0;
  }

  async #enter(run: Run, timeline: string): Promise<void> {
    await run.put(memberFileName(timeline, this.#directory), [utf8Bytes('\n')]);
    this.#entered = timeline;
  }

  async #upload(run: Run): Promise<void> {
    const { replica } = this.#options;
    if (this.#progress === undefined || !this.#seesArchive || !this.#mayStore)
      await this.#survey(run);
    if (!this.#mayStore) return;
    await this.#probe(run);
    // The next tick chooses a better member, if there is one.
    if (!this.#seesArchive || this.#lacksKey) return;
    await this.#storeLog(run, (end) => {
      const { behindMs = -1, hasWholePiece } = this.#journal;
      const isOld = Math.abs(replica.state.wall - end.wallMax) >= IDLE_DELAY_MS;
      return behindMs >= LOG_DELAY_MS || hasWholePiece || isOld;
    });
  }

  async #survey(run: Run): Promise<void> {
    const { replica, target, say } = this.#options;
    const history = this.#history;
    const before = this.#progress;
    const wasEntered = this.#entered === before?.timeline;
    const abandoned = before?.floor === ABANDONED ? before.timeline : undefined;
    const { progress, writer, left } = await survey({ replica, history, run, abandoned });
    if (!this.#uploads) return;
    const { timeline } = progress;
    if (progress.end === undefined) await this.#enter(run, timeline);
    const { damage, floor } = this.#progress ?? {};
    const isSame = this.#progress?.timeline === timeline;
    const hasVanished = !this.#seesArchive && wasEntered;
    // The checks so far were about other pieces.
    if (!this.#seesArchive) this.#checks = undefined;
    this.#follow(merged(progress, { damage, floor: isSame ? floor : 0 }));
    if (hasVanished) this.#report(`the newest pieces of ${before!.timeline} are missing`);
    this.#entered = timeline;
    this.#seesArchive = true;
    this.#isUnclaimed = true;
    if (this.#lacksKey || !(await history.claim(run, timeline, writer))) return;
    this.#isUnclaimed = false;
    if (left !== undefined) {
      const causes = "a copy of this cluster's data, or a newer version, has written to it";
      say('warn', `The backup does not continue ${left}: ${causes}.`);
    }
    say('info', `Backing up to ${target.url}, as cluster ${timeline}.`);
  }

  async #storeLog(run: Run, isDue: (end: Point) => boolean): Promise<void> {
    const { replica } = this.#options;
    while (this.#mayStore) {
      const { timeline, snapshot, end } = this.#progress ?? {};
      if (timeline === undefined || snapshot === undefined || end === undefined) return;
      if (!this.#continues(end)) {
        if (!this.#continues(snapshot)) return;
        // The snapshot is that of 0.4.0, which records no gap.
        await this.#recordGap(run, timeline, end.last, snapshot.last);
        this.#advance(timeline, { end: snapshot, floor: snapshot.last });
      } else if (replica.state.appliedIndex > end.last && isDue(end)) {
        const piece = await logPiece(this.#journal, end.last + 1);
        this.#advance(timeline, { end: await this.#put(run, timeline, piece) });
      } else return;
    }
  }

  async #recordGap(run: Run, timeline: string, after: number, last: number): Promise<void> {
    await putNote(run, timeline, { kind: 'gap', first: after + 1, number: last });
    const gap = `no member kept entries ${after + 1} to ${last}`;
    this.#options.say('warn', `The backup has a gap: ${gap}. It resumes with a snapshot.`);
  }

  get #repairAgeMs(): number {
    return this.#options.clock.monotonicMs() - this.#repaired.atMs;
  }

  get #hasRepairLasted(): boolean {
    const listedMs = this.#checks?.ages.listedMs;
    if (listedMs === undefined || reliable(this.#progress!).end === undefined) return false;
    return this.#repairAgeMs - listedMs >= REPAIR_PAUSE_MS;
  }

  get #isSnapshotDue(): boolean {
    const { replica, snapshotIntervalMs, retentionMs } = this.#options;
    const { snapshot, end, keys } = this.#progress!;
    if (!this.#mayStore) return false;
    if (isBroken(this.#progress!) && this.#repairAgeMs < this.#repaired.pauseMs) return false;
    if (snapshot === undefined || end === undefined || isBroken(this.#progress!)) return true;
    if (replica.state.appliedIndex <= snapshot.last) return false;
    if (keys !== this.#keys || !(this.#continues(end) || this.#continues(snapshot))) return true;
    const isUnchanged = replica.state.revision === snapshot.revision;
    const ageMs = Math.abs(replica.state.wall - snapshot.wallMax);
    return ageMs >= Math.max(snapshotIntervalMs, isUnchanged ? retentionMs : 0);
  }

  async #storeSnapshot(run: Run): Promise<void> {
    const { replica } = this.#options;
    await this.#jobs.log.running;
    if (!this.#isSnapshotDue) return;
    const { timeline, oldest, snapshot: before, floor = 0 } = this.#progress!;
    // A damaged snapshot keeps its name, so an idle cluster needs one more entry for a new name.
    if (replica.state.appliedIndex < floor) await submitted(replica, encodeAdvanceRevision(0));
    await withSnapshotPiece(replica, async (piece) => {
      const { last } = piece.summary;
      // If the cluster were lost now, a log that ends before the snapshot would stay a gap.
      await this.#storeLog(run, (end) => end.last < last);
      const { end } = this.#progress!;
      const stored = end ?? (await listPieces(run, timeline, 'log', before?.last)).at(-1) ?? before;
      if (!this.#mayStore || this.#progress?.timeline !== timeline) return;
      const hasGap = stored !== undefined && stored.last < last;
      if (hasGap) await this.#recordGap(run, timeline, stored.last, last);
      else if (stored === undefined) await disownEarlierAttempts(run, timeline, last);
      await putNote(run, timeline, { kind: 'tracked', number: last });
      const snapshot = await this.#put(run, timeline, piece);
      const isRepair = isBroken(this.#progress);
      if (isRepair) {
        const pauseMs = Math.min(
          REPAIR_PAUSE_MS_MAX,
          2 * this.#repaired.pauseMs || REPAIR_PAUSE_MS,
        );
        this.#repaired = { atMs: run.clock.monotonicMs(), pauseMs };
      }
      const news = { snapshot, end: snapshot, oldest: oldest ?? snapshot, keys: this.#keys };
      this.#advance(timeline, { ...news, floor: hasGap ? last : 0, repair: isRepair ? last : 0 });
    });
  }

  get #isRetentionDue(): boolean {
    const { clock, snapshotIntervalMs } = this.#options;
    const pauseMs = Math.min(HOUR_MS, snapshotIntervalMs);
    return (
      this.#progress!.snapshot !== undefined && clock.monotonicMs() - this.#prunedMs >= pauseMs
    );
  }

  async #prune(run: Run): Promise<void> {
    const { replica, clock, retentionMs } = this.#options;
    const { timeline } = this.#progress!;
    // The log's wall time is the members' median, so one clock that is ahead deletes nothing early.
    const now = { wall: Math.min(clock.wallMs(), replica.state.wall), time: replica.state.time };
    const expired = await findExpired(run, timeline, now, retentionMs);
    if (expired)
      this.#advance(timeline, { oldest: pointOf(expired.base), floor: expired.base.last });
    const refusal = expired && (await deleteExpired(run, expired));
    this.#prunedMs = clock.monotonicMs();
    if (refusal === undefined) return;
    const advice = 'if the target locks its files, make --backup-retention longer than the lock';
    throw new Error(`expired pieces stay, because it ${refusal.message}; ${advice}`);
  }

  async #put(run: Run, timeline: string, piece: Piece): Promise<Point> {
    const { encryption, compress } = this.#options;
    const summary = { ...piece.summary, timeline, recipients: encryption?.recipients ?? [] };
    const name = pieceName(summary);
    let size = 0;
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const part of encodePiece(summary, piece.content, encryption?.cipher, compress)) {
        size += part.length;
        yield part;
      }
    }
    // If the name is taken, another member or attempt has stored the same entries. A piece without
    // a size is read back after the next listing.
    const isNew = await run.put(name, counted());
    return { ...pointOf(parsePieceName(name)!), size: isNew ? size : undefined };
  }

  #report(reason: string): void {
    const { clock, target, say } = this.#options;
    const { timeline, damage } = this.#progress!;
    say('warn', `The backup in ${target.url} is damaged: ${reason}.`);
    const at = Math.max(clock.wallMs(), (damage?.at ?? 0) + 1);
    this.#advance(timeline, { damage: { at, reason } });
  }

  #advance(timeline: string, news: Partial<Progress>): void {
    if (this.#progress?.timeline === timeline) this.#follow(merged(this.#progress, news));
  }

  #follow(progress: Progress): void {
    this.#progress = progress;
    this.#journal.stored(progress.end);
    if (this.#checks?.timeline !== progress.timeline) this.#checks = this.#newChecks(progress);
    this.#checks.remember(progress);
  }

  #newChecks({ timeline }: Progress): Checks {
    const { clock, retentionMs, readWithinMs = HOUR_MS } = this.#options;
    const { listing, reading, sweep } = this.#jobs;
    for (const job of [listing, reading, sweep]) job.cancel();
    const checks: Checks = new Checks({
      ...{ timeline, clock, retentionMs, readWithinMs, history: this.#history },
      progress: () => {
        if (this.#checks !== checks) throw new Error('the backup has moved to another folder');
        return this.#progress!;
      },
      advance: (news) => this.#advance(timeline, news),
      report: (reason) => this.#report(reason),
      isPresent: async (run) => {
        this.#seesArchive = await this.#seesOwnFile(run, timeline);
        return this.#seesArchive;
      },
    });
    return checks;
  }
}
