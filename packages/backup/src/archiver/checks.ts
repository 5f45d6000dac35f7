// Checks that what was stored can still be restored. It needs no secret key.
import { crc32 } from 'node:zlib';
import { BinaryFormatError, type Clock, type Index, UnknownFormatError } from '@lockstep/model';
import { type NamedPiece, parsePieceName, type Summary } from '../format/index.ts';
import { noteName } from '../format/notes.ts';
import { checkedSummary } from '../format/piece.ts';
import { chainAfter, describeGap, gapsOf, type Piece } from '../restore/timeline.ts';
import { isRefusal, TargetError } from '../target/target.ts';
import { floorOf, forEachSlice, listNotes, listPieces, putNote } from './folder.ts';
import type { History } from './history.ts';
import type { Run } from './job.ts';
import { ABANDONED, isBroken, isUnproven, type Point, type Progress, pointOf } from './progress.ts';
import { readStored } from './reading.ts';

/** When the last complete listing and read-back began, or how long ago. */
export interface CheckTimes {
  listedMs?: number | undefined;
  readMs?: number | undefined;
}

export interface ChecksOptions {
  readonly timeline: string;
  readonly clock: Clock;
  readonly history: History;
  readonly retentionMs: number;
  /** Damage that only a read shows is found within this time. */
  readonly readWithinMs: number;
  /** Throws if the member has moved on to another timeline. */
  readonly progress: () => Progress;
  readonly advance: (change: Partial<Progress>) => void;
  readonly report: (reason: string) => void;
  /** False if the archive is gone as a whole, as when a directory is not mounted. */
  readonly isPresent: (run: Run) => Promise<boolean>;
}

const LIST_WITHIN_MS = 60_000;
const LIST_MS = 20_000;
const HOUR_MS = 3_600_000;
/** S3 lists 1,000 names in a request, so the whole folder costs about one request in 20 s. */
const SWEEP_MS_PER_PIECE = 25;
/** Each of the two read-backs takes at most 8 MiB or 25 pieces a second. */
const BYTES_PER_MS = (8 * 1024 * 1024) / 1000;
const PIECE_MS = 40;
/** How many sizes are kept of pieces before the newest snapshot. */
const OLDER_SIZES_MAX = 5000;

const floorAfter = ({ kind, last }: NamedPiece): Index => (kind === 'log' ? last : last + 1);

/** The checks of one timeline. The *chain* is its newest snapshot and the log pieces after it. */
export class Checks {
  readonly timeline: string;
  readonly #options: ChecksOptions;
  readonly #times: CheckTimes = {};
  /** When there first was a snapshot to check. */
  #begunMs: number | undefined;
  /** The pieces that a running member has stored, or that this one has read. */
  readonly #known = new Map<string, Point>();
  /** The floors of the damage that was reported. */
  readonly #reported = new Set<Index>();
  /** Those that have no note yet. The notes carry the floor over a restart of all members. */
  readonly #unnoted = new Set<Index>();
  #writer = 0;
  #unknown: Piece[] = [];
  #pass: { readonly begunMs: number; readonly left: Piece[] } | undefined;
  readonly #sweep = { dueMs: 0, queuedAt: 0, left: new Map<string, Piece>() };

  constructor(options: ChecksOptions) {
    this.timeline = options.timeline;
    this.#options = options;
  }

  get ages(): CheckTimes {
    const nowMs = this.#options.clock.monotonicMs();
    const age = (atMs?: number) => (atMs === undefined ? undefined : Math.ceil(nowMs - atMs));
    return { listedMs: age(this.#times.listedMs), readMs: age(this.#times.readMs) };
  }

  get unchecked(): 'pending' | 'overdue' | undefined {
    const { clock, readWithinMs } = this.#options;
    const { listedMs, readMs } = this.ages;
    const ownMs = this.#begunMs === undefined ? 0 : clock.monotonicMs() - this.#begunMs;
    if ((listedMs ?? ownMs) > LIST_WITHIN_MS || (readMs ?? ownMs) > readWithinMs) return 'overdue';
    return listedMs === undefined || readMs === undefined ? 'pending' : undefined;
  }

  /** Only the uploader renews a time. Each round between members would make it a little newer. */
  adopt(times: CheckTimes, isUploader: boolean): void {
    for (const check of ['listedMs', 'readMs'] as const) {
      const [own, theirs] = [this.#times[check], times[check]];
      if (theirs === undefined) continue;
      if (own === undefined || (isUploader && theirs > own)) this.#times[check] = theirs;
    }
  }

  /** Remembers the sizes of the newest pieces. */
  remember({ snapshot, end }: Progress): void {
    if (snapshot !== undefined) this.#begunMs ??= this.#options.clock.monotonicMs();
    for (const point of [snapshot, end]) if (point?.size) this.#known.set(point.name, point);
    for (const { name, last } of this.#known.values()) {
      if (this.#known.size <= OLDER_SIZES_MAX || last >= (snapshot?.last ?? 0)) break;
      this.#known.delete(name);
    }
  }

  get isListingDue(): boolean {
    return (this.ages.listedMs ?? LIST_MS) >= LIST_MS;
  }

  /** Compares a listing of the snapshots and the chain with what was stored. */
  async list(run: Run): Promise<void> {
    const { timeline, clock, progress, advance, readWithinMs, isPresent } = this.#options;
    const begunMs = clock.monotonicMs();
    // Pieces that are stored during the listing may be missing from it.
    const before = progress();
    const base = before.snapshot!.last;
    const logs = await listPieces(run, timeline, 'log', base);
    const snapshots = await listPieces(run, timeline, 'snapshot');
    const notes = await listNotes(run, timeline);
    const losses = this.#losses(before, snapshots, logs);
    if (losses.length > 0 && !(await isPresent(run))) return;

    if (floorOf(notes) >= ABANDONED) this.#shared('a note');
    advance({ floor: floorOf(notes) });
    // Retention raises the floor before it deletes.
    for (const [reason, floor] of losses) if (floor > progress().floor!) this.#found(reason, floor);
    for (const { kind, number } of notes) if (kind === 'damaged') this.#reported.add(number);
    this.#compareSizes([...snapshots, ...logs]);
    const claim = notes.findLast(({ kind }) => kind === 'writer');
    if (claim !== undefined && claim.number !== this.#writer) {
      const verdict = await this.#options.history.compareWriter(run, timeline, claim);
      if (verdict === 'other') this.#shared(noteName(timeline, claim));
      this.#writer = claim.number;
    }
    const oldest = snapshots.find(({ last }) => last >= progress().floor! && last <= base);
    advance({ oldest: oldest && pointOf(oldest) });
    this.#times.listedMs = begunMs;

    const chain = [...snapshots.filter(({ last }) => last >= base), ...logs];
    if (this.#pass === undefined && (this.ages.readMs ?? readWithinMs) >= readWithinMs / 2) {
      this.#pass = { begunMs, left: chain };
    }
    this.#unknown = chain.filter(({ name }) => !this.#known.has(name));
    await this.#storeNotes(run);
  }

  /** What is missing from a listing, each with its floor, in ascending order. */
  #losses(stored: Progress, snapshots: Piece[], logs: Piece[]): [string, Index][] {
    const { oldest, snapshot, end } = stored;
    const losses: [string, Index][] = [];
    for (const { name, last } of [oldest ?? snapshot!, snapshot!]) {
      if (snapshots.some((piece) => piece.name === name)) continue;
      if (!this.#mayHaveExpired(last, snapshots)) losses.push([`${name} is missing`, last + 1]);
    }
    for (let reached = snapshot!.last; ;) {
      reached = chainAfter(logs, reached).at(-1)?.last ?? reached;
      if (end === undefined || reached >= end.last) return losses;
      const last = (logs.find((piece) => piece.last > reached)?.first ?? end.last + 1) - 1;
      losses.push([`the piece with log entries ${reached + 1} to ${last} is missing`, last]);
      reached = last;
    }
  }

  /** Another member's retention may have deleted a snapshot, if the next one is old enough. */
  #mayHaveExpired(index: Index, snapshots: readonly Piece[]): boolean {
    const { clock, retentionMs, advance } = this.#options;
    const next = snapshots.find(({ last }) => last > index);
    if (next === undefined || clock.wallMs() - next.wallMax < retentionMs) return false;
    advance({ floor: next.last });
    return true;
  }

  #compareSizes(pieces: readonly Piece[]): void {
    for (const piece of pieces) {
      const { name, size } = piece;
      const stored = this.#known.get(name)?.size ?? size;
      if (size === stored) continue;
      this.#found(`${name} has ${size} bytes instead of ${stored}`, floorAfter(piece));
    }
  }

  get isReadingDue(): boolean {
    return this.#pass !== undefined || this.#unknown.length > 0 || this.#repair !== undefined;
  }

  /** The snapshot that must be read before any point is named again. */
  get #repair(): NamedPiece | undefined {
    const progress = this.#options.progress();
    if (!isUnproven(progress) || isBroken(progress)) return undefined;
    return parsePieceName(progress.snapshot!.name);
  }

  /** Reads the chain. Pieces that no running member is known to have stored come first. */
  async readChain(run: Run): Promise<void> {
    const { progress, history, advance } = this.#options;
    const read = new Set<string>();
    for (;;) {
      const repair = this.#repair;
      if (repair && (await this.#read(run, repair))) advance({ proven: repair.last });
      const queue = this.#unknown.length > 0 ? this.#unknown : (this.#pass?.left ?? []);
      const piece = queue.at(-1);
      if (piece === undefined) break;
      const { name, last } = piece;
      if (!read.has(name)) {
        const summary = await this.#read(run, piece).catch((error: unknown) => {
          // After a newer snapshot, the next listing begins again without the unreadable piece.
          if (last < progress().snapshot!.last) this.#pass = undefined;
          throw error;
        });
        if (!this.#known.has(name)) {
          if ((await history.compare(last, summary)) === 'other') this.#shared(name);
          this.#known.set(name, piece);
        }
        if (this.#pass !== undefined) read.add(name);
      }
      queue.pop();
    }
    if (this.#pass !== undefined) this.#times.readMs = this.#pass.begunMs;
    this.#pass = undefined;
  }

  get isSweepDue(): boolean {
    const { dueMs, left } = this.#sweep;
    return left.size > 0 || this.#options.clock.monotonicMs() >= dueMs;
  }

  /** The slow check of the pieces before the chain. */
  async sweep(run: Run): Promise<void> {
    const { clock, advance } = this.#options;
    const { dueMs, left } = this.#sweep;
    if (clock.monotonicMs() >= dueMs) await this.#listAll(run);
    for (const piece of left.values()) {
      left.delete(piece.name);
      await this.#read(run, piece).catch((error: unknown) => {
        // It goes to the end, so that one unreadable piece does not hide the others.
        left.set(piece.name, piece);
        throw error;
      });
    }
    advance({ sweptAt: this.#sweep.queuedAt });
  }

  async #listAll(run: Run): Promise<void> {
    const { timeline, clock, retentionMs, progress, advance } = this.#options;
    const { snapshot, sweptAt = 0 } = progress();
    // Retention deletes the snapshots first, so in this order its work never looks like a gap.
    const logs = await listPieces(run, timeline, 'log');
    const snapshots = await listPieces(run, timeline, 'snapshot');
    const notes = await listNotes(run, timeline);
    for (const { kind, number } of notes) if (kind === 'damaged') this.#reported.add(number);
    for (const gap of gapsOf({ name: timeline, snapshots, logs, notes })) {
      if (gap.before === undefined || gap.before.index > snapshot!.last) continue;
      if (gap.isLost) this.#found(describeGap(gap), gap.missing.last);
      advance({ floor: gap.before.index });
    }
    const older = [...snapshots, ...logs].filter(({ last }) => last < snapshot!.last);

    // A piece is due twice in the retention time, at moments that follow from its name.
    // So no restart sends the read-back to the beginning.
    const roundMs = retentionMs / 2;
    const pauseMsMax = Math.min(HOUR_MS, roundMs / 4);
    const now = clock.wallMs();
    const doneAt = Math.max(sweptAt, this.#sweep.queuedAt);
    const from = doneAt === 0 || doneAt > now ? now - pauseMsMax : doneAt;
    await forEachSlice(older, (slice) => {
      this.#compareSizes(slice);
      for (const piece of slice) {
        const sinceDueMs = (now + (crc32(piece.name) / 2 ** 32) * roundMs) % roundMs;
        if (sinceDueMs < now - from) this.#sweep.left.set(piece.name, piece);
      }
    });
    const pauseMs = Math.max(LIST_MS, SWEEP_MS_PER_PIECE * logs.length);
    this.#sweep.queuedAt = now;
    this.#sweep.dueMs = clock.monotonicMs() + Math.min(pauseMs, pauseMsMax);
  }

  /** Undefined if the piece is damaged or gone. */
  async #read(run: Run, piece: NamedPiece): Promise<Summary | undefined> {
    const { name } = piece;
    const floor = floorAfter(piece);
    const stored = this.#options.progress();
    // Thousands of pieces can be unreadable. Those that no named point needs get one attempt.
    const isNeeded = floor > Math.max(stored.oldest?.last ?? 0, stored.floor ?? 0);
    const newest = [stored.end, stored.snapshot].flatMap((point) => point?.name ?? []);
    const check = (bytes: AsyncIterable<Uint8Array>): Promise<Summary> =>
      checkedSummary(name, this.#paced(run, bytes));
    try {
      return await (isNeeded ? readStored(run, name, check, newest) : check(run.get(name)));
    } catch (error) {
      if (error instanceof TargetError && error.fault === 'missing') {
        // An older piece may have expired. If it was lost, the next listing shows that.
        const isInChain = floor > this.#options.progress().snapshot!.last;
        if (isInChain) this.#found(`${name} is missing`, floor);
      } else if (error instanceof BinaryFormatError || error instanceof UnknownFormatError) {
        this.#found(`${name} is damaged: ${error.message}`, floor);
      } else if (isNeeded || !isRefusal(error)) throw error;
    }
    await this.#storeNotes(run);
  }

  async *#paced(run: Run, bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    let owedMs = 0;
    await run.pause(PIECE_MS);
    for await (const part of bytes) {
      yield part;
      owedMs += part.length / BYTES_PER_MS;
      if (owedMs < PIECE_MS) continue;
      await run.pause(owedMs);
      owedMs = 0;
    }
  }

  #shared(file: string): void {
    this.#found(`another cluster writes to the same folder, as ${file} shows`, ABANDONED);
  }

  #found(reason: string, floor: Index): void {
    const { progress, report, advance } = this.#options;
    if (!this.#reported.has(floor)) {
      if (progress().damage?.reason !== reason) report(reason);
      this.#reported.add(floor);
      this.#unnoted.add(floor);
    }
    advance({ floor });
  }

  async #storeNotes(run: Run): Promise<void> {
    for (const number of this.#unnoted) {
      await putNote(run, this.timeline, { kind: 'damaged', number });
      this.#unnoted.delete(number);
    }
  }
}
