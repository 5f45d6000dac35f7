import type { Clock, MemberId } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import type { AnyKeyspace } from '@lockstep/state-machine';
import { type Cipher, memberFileName } from '../format/index.ts';
import type { Target } from '../target/target.ts';
import { Checks, type CheckTimes } from './checks.ts';
import { History } from './history.ts';
import { Job, type JobLimits, type Run } from './job.ts';
import { LogTail } from './log-tail.ts';
import { Peers, Rank, type Report } from './peers.ts';
import { ABANDONED, merged, type Point, type Progress, reliable } from './progress.ts';
import { keysOf } from './survey.ts';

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

export const HOUR_MS = 60 * 60_000;
/** The limit is above those of the built-in targets, whose errors say more. */
const QUICK = { idleMsMax: 40_000, pauseMsMax: 4000 };
/** The last step of an upload can sync the whole file. */
const LARGE = { idleMsMax: 120_000, pauseMsMax: 60_000 };
/** A listing of the whole folder shows no progress until it ends. */
const WHOLE_MS_MAX = 10 * 60_000;

/** With a short retention time, one call that hangs must not outlast the files that it checks. */
function wholeLimits(retentionMs: number): JobLimits {
  const ms = Math.min(WHOLE_MS_MAX, retentionMs / 4);
  return { idleMsMax: Math.max(QUICK.idleMsMax, ms), pauseMsMax: ms };
}

type JobName = 'log' | 'snapshot' | 'listing' | 'reading' | 'sweep' | 'retention';

/** What this member knows about the archive, and reports to its peers and to operators. */
export class ArchiveState {
  readonly options: ArchiverOptions;
  readonly keys: string;
  readonly tail: LogTail;
  readonly peers: Peers;
  readonly history: History;
  readonly jobs: Readonly<Record<JobName, Job>>;
  readonly startedMs: number;
  progress: Progress | undefined;
  checks: Checks | undefined;
  /** `progress` was read from the target, and this cluster is not yet recorded as its writer. */
  isUnclaimed = false;
  /** The timeline for which this process has stored its member file. */
  entered = '';
  uploader: MemberId = 0;
  #hasOtherKeys = false;
  seesArchive = true;
  probed = { subject: '', atMs: 0 };

  constructor(options: ArchiverOptions) {
    const { replica, clock, target } = options;
    this.options = options;
    this.keys = keysOf(options.encryption?.recipients ?? []);
    this.tail = new LogTail(replica, clock, options.keyspaces);
    this.peers = new Peers(replica, clock);
    this.history = new History(replica, this.tail);
    const whole = wholeLimits(options.retentionMs);
    this.jobs = {
      log: new Job(clock, target, QUICK),
      snapshot: new Job(clock, target, LARGE),
      listing: new Job(clock, target, QUICK),
      reading: new Job(clock, target, { ...LARGE, idleMsMax: QUICK.idleMsMax }),
      sweep: new Job(clock, target, whole),
      retention: new Job(clock, target, whole),
    };
    this.startedMs = clock.monotonicMs();
  }

  status(): ArchiverStatus {
    const jobs = Object.values(this.jobs);
    const progress = this.progress && reliable(this.progress);
    const failure = jobs.find((job) => job.failure !== undefined)?.failure;
    const behindMs = this.tail.behindMs ?? 0;
    // Unless the backup is just starting, having no point means lacking the cluster's whole life.
    const isStarting = (failure ?? progress?.damage ?? this.progress?.snapshot) === undefined;
    const lacksAll = progress?.end === undefined && !isStarting;
    return {
      uploader: this.uploader,
      progress,
      behindMs: lacksAll ? Math.max(behindMs, this.#ageMs) : behindMs,
      failure,
      failures: jobs.reduce((sum, job) => sum + job.failures, 0),
      differs: this.#hasOtherKeys ? 'keys' : this.seesArchive ? undefined : 'target',
      silent: this.peers.silent,
      checkAges: this.checks?.ages,
      unchecked: progress?.end && this.checks?.unchecked,
    };
  }

  /** The cluster has run for at least this long. */
  get #ageMs(): number {
    const { replica, clock } = this.options;
    return Math.max(replica.state.time, clock.monotonicMs() - this.startedMs);
  }

  exchange(): void {
    const peers = this.peers;
    const own: Report = {
      rank: this.rank,
      keys: this.keys,
      progress: this.isUnclaimed ? undefined : this.progress,
      checks: this.checks?.ages ?? {},
    };
    this.uploader = peers.exchange(own);
    const theirs = peers.reportOf(this.uploader);
    // A survey has replaced what members know who no longer find the archive, or have given it up.
    const others = peers.reports.filter(
      ({ rank, progress }) =>
        !this.isUnclaimed || (rank < Rank.Differs && progress?.floor !== ABANDONED),
    );
    const first = theirs?.progress ?? own.progress ?? others.find((one) => one.progress)?.progress;
    if (first !== undefined) {
      const agreeing = [own, ...others].filter(
        (one) =>
          one.progress?.timeline === first.timeline && (one.rank < Rank.Differs || one === theirs),
      );
      this.isUnclaimed = false;
      this.follow(agreeing.reduce((sum, { progress }) => merged(sum, progress!), first));
      for (const one of agreeing)
        if (one !== own) this.checks!.adopt(one.checks ?? {}, one === theirs);
    }
    this.tail.stored(this.progress?.end);
    this.#hasOtherKeys = this.lacksKey || (theirs !== undefined && theirs.keys !== this.keys);
  }

  get uploads(): boolean {
    return this.uploader === this.options.replica.member;
  }

  /** A member without a key never stores in the clear what another would encrypt. */
  get lacksKey(): boolean {
    if (this.keys !== '') return false;
    const { reports } = this.peers;
    const hearsAll = reports.length >= this.options.replica.state.members().length - 1;
    return reports.some(({ keys }) => keys !== '') || (!hearsAll && Boolean(this.progress?.keys));
  }

  get directory(): string {
    const { state, member } = this.options.replica;
    return state.members().find(({ id }) => id === member)?.dataDirectory ?? '';
  }

  get rank(): number {
    const end = this.progress?.end;
    if (this.#hasOtherKeys || !this.seesArchive) return Rank.Differs;
    const { log, listing } = this.jobs;
    if (this.hasFailed || log.isStalled || listing.isStalled) return Rank.Failing;
    if (end !== undefined && !this.continues(end)) return Rank.LacksLog;
    return Rank.Able;
  }

  get hasFailed(): boolean {
    return (this.jobs.log.failure ?? this.jobs.listing.failure) !== undefined;
  }

  continues(point: Point): boolean {
    return this.tail.has(point.last + 1);
  }

  get seesTimeline(): boolean {
    if (!this.seesArchive || this.progress === undefined) return false;
    return this.isUnclaimed || this.probed.subject !== '';
  }

  get mayStore(): boolean {
    return !this.isUnclaimed && this.progress?.floor !== ABANDONED;
  }

  /** If pieces are missing beside this file, the archive is damaged. Otherwise it is elsewhere. */
  async seesOwnFile(run: Run, timeline: string): Promise<boolean> {
    if (this.entered !== timeline) return false;
    return (await run.list(memberFileName(timeline, this.directory))).length > 0;
  }

  report(reason: string): void {
    const { clock, target, say } = this.options;
    const { timeline, damage } = this.progress!;
    say('warn', `The backup in ${target.url} is damaged: ${reason}.`);
    const at = Math.max(clock.wallMs(), (damage?.at ?? 0) + 1);
    this.advance(timeline, { damage: { at, reason } });
  }

  advance(timeline: string, news: Partial<Progress>): void {
    if (this.progress?.timeline === timeline) this.follow(merged(this.progress, news));
  }

  follow(progress: Progress): void {
    this.progress = progress;
    this.tail.stored(progress.end);
    if (this.checks?.timeline !== progress.timeline) this.checks = this.#newChecks(progress);
    this.checks.remember(progress);
  }

  #newChecks({ timeline }: Progress): Checks {
    const { clock, retentionMs, readWithinMs = HOUR_MS } = this.options;
    const { listing, reading, sweep } = this.jobs;
    for (const job of [listing, reading, sweep]) job.cancel();
    const checks: Checks = new Checks({
      ...{ timeline, clock, retentionMs, readWithinMs, history: this.history },
      progress: () => {
        if (this.checks !== checks) throw new Error('the backup has moved to another folder');
        return this.progress!;
      },
      advance: (news) => this.advance(timeline, news),
      report: (reason) => this.report(reason),
      isPresent: async (run) => {
        this.seesArchive = await this.seesOwnFile(run, timeline);
        return this.seesArchive;
      },
    });
    return checks;
  }
}
