import { utf8Bytes } from '@lockstep/model';
import { submitted } from '@lockstep/replica';
import { encodeAdvanceRevision } from '@lockstep/state-machine';
import {
  encodePiece,
  MEMBERS_PREFIX,
  memberFileName,
  parsePieceName,
  pieceName,
} from '../format/index.ts';
import type { ArchiveState } from './archive-state.ts';
import { disownEarlierAttempts, listPieces, putNote } from './folder.ts';
import type { Run } from './job.ts';
import { ABANDONED, isBroken, merged, type Point, pointOf } from './progress.ts';
import { deleteExpired, findExpired } from './retention.ts';
import { logPiece, type Piece, withSnapshotPiece } from './source.ts';
import { survey } from './survey.ts';

/** Leaves 6 of the promised 10 s for a change of the uploader, and for the upload. */
const LOG_DELAY_MS = 4000;
/** Entries that only renew leases are stored this often. */
const IDLE_DELAY_MS = 10 * 60_000;
const PROBE_MS = 5 * 60_000;
const PROBE_AGAIN_MS = 5000;
/** The pause after a repair. It doubles until a listing this much later finds the repair intact. */
export const REPAIR_PAUSE_MS = 10_000;
const REPAIR_PAUSE_MS_MAX = 30 * 60_000;

/** Stores and deletes pieces in the target, and records the results in the `ArchiveState`. */
export class ArchiveWriter {
  repaired = { atMs: Number.NEGATIVE_INFINITY, pauseMs: 0 };
  prunedMs = Number.NEGATIVE_INFINITY;
  readonly #state: ArchiveState;

  constructor(state: ArchiveState) {
    this.#state = state;
  }

  /** Finds out whether this member sees the newest pieces, and whether it can write beside them. */
  async probe(run: Run): Promise<void> {
    const state = this.#state;
    const { log, listing } = state.jobs;
    const hasFailed = state.uploads ? log.failure !== undefined : state.hasFailed;
    if (state.progress === undefined) {
      if (hasFailed) await run.list(MEMBERS_PREFIX);
      return;
    }
    const { timeline, snapshot, end } = state.progress;
    const subject = `${state.uploader} ${timeline} ${snapshot?.name}`;
    const atMs = state.options.clock.monotonicMs();
    const pauseMs = hasFailed ? 0 : state.seesArchive ? PROBE_MS : PROBE_AGAIN_MS;
    if (subject === state.probed.subject && atMs - state.probed.atMs < pauseMs) return;
    let seesPieces = true;
    for (const name of new Set([snapshot?.name, end?.name])) {
      if (name !== undefined) seesPieces &&= (await run.list(name)).length > 0;
    }
    state.seesArchive = seesPieces || (await state.seesOwnFile(run, timeline));
    state.probed = { subject, atMs };
    // Before the first snapshot, a follower cannot tell whether this is the uploader's target.
    if (state.seesArchive && (snapshot || state.uploads)) await this.#enter(run, timeline);
    if (!state.uploads && listing.isReady) listing.failure = undefined;
  }

  async #enter(run: Run, timeline: string): Promise<void> {
    await run.put(memberFileName(timeline, this.#state.directory), [utf8Bytes('\n')]);
    this.#state.entered = timeline;
  }

  async upload(run: Run): Promise<void> {
    const state = this.#state;
    const { replica } = state.options;
    if (state.progress === undefined || !state.seesArchive || !state.mayStore)
      await this.#survey(run);
    if (!state.mayStore) return;
    await this.probe(run);
    // The next tick chooses a better member, if there is one.
    if (!state.seesArchive || state.lacksKey) return;
    await this.storeLog(run, (end) => {
      const { behindMs = -1, hasWholePiece } = state.tail;
      const isOld = Math.abs(replica.state.wall - end.wallMax) >= IDLE_DELAY_MS;
      return behindMs >= LOG_DELAY_MS || hasWholePiece || isOld;
    });
  }

  async #survey(run: Run): Promise<void> {
    const state = this.#state;
    const { replica, target, say } = state.options;
    const history = state.history;
    const before = state.progress;
    const wasEntered = state.entered === before?.timeline;
    const abandoned = before?.floor === ABANDONED ? before.timeline : undefined;
    const { progress, writer, left } = await survey({ replica, history, run, abandoned });
    if (!state.uploads) return;
    const { timeline } = progress;
    if (progress.end === undefined) await this.#enter(run, timeline);
    const { damage, floor } = state.progress ?? {};
    const isSame = state.progress?.timeline === timeline;
    const hasVanished = !state.seesArchive && wasEntered;
    // The checks so far were about other pieces.
    if (!state.seesArchive) state.checks = undefined;
    state.follow(merged(progress, { damage, floor: isSame ? floor : 0 }));
    if (hasVanished) state.report(`the newest pieces of ${before!.timeline} are missing`);
    state.entered = timeline;
    state.seesArchive = true;
    state.isUnclaimed = true;
    if (state.lacksKey || !(await history.claim(run, timeline, writer))) return;
    state.isUnclaimed = false;
    if (left !== undefined) {
      const causes = "a copy of this cluster's data, or a newer version, has written to it";
      say('warn', `The backup does not continue ${left}: ${causes}.`);
    }
    say('info', `Backing up to ${target.url}, as cluster ${timeline}.`);
  }

  async storeLog(run: Run, isDue: (end: Point) => boolean): Promise<void> {
    const state = this.#state;
    const { replica } = state.options;
    while (state.mayStore) {
      const { timeline, snapshot, end } = state.progress ?? {};
      if (timeline === undefined || snapshot === undefined || end === undefined) return;
      if (!state.continues(end)) {
        if (!state.continues(snapshot)) return;
        // The archive has a snapshot after its last entry, and no note of that gap.
        await this.#recordGap(run, timeline, end.last, snapshot.last);
        state.advance(timeline, { end: snapshot, floor: snapshot.last });
      } else if (replica.state.appliedIndex > end.last && isDue(end)) {
        const piece = await logPiece(state.tail, end.last + 1);
        state.advance(timeline, { end: await this.#put(run, timeline, piece) });
      } else return;
    }
  }

  async #recordGap(run: Run, timeline: string, after: number, last: number): Promise<void> {
    await putNote(run, timeline, { kind: 'gap', first: after + 1, number: last });
    const gap = `no member kept entries ${after + 1} to ${last}`;
    this.#state.options.say('warn', `The backup has a gap: ${gap}. It resumes with a snapshot.`);
  }

  async storeSnapshot(run: Run, isDue: () => boolean): Promise<void> {
    const state = this.#state;
    const { replica } = state.options;
    await state.jobs.log.running;
    if (!isDue()) return;
    const { timeline, oldest, snapshot: before, floor = 0 } = state.progress!;
    // A damaged snapshot keeps its name, so an idle cluster needs one more entry for a new name.
    if (replica.state.appliedIndex < floor) await submitted(replica, encodeAdvanceRevision(0));
    await withSnapshotPiece(replica, async (piece) => {
      const { last } = piece.summary;
      // If the cluster were lost now, a log that ends before the snapshot would stay a gap.
      await this.storeLog(run, (end) => end.last < last);
      const { end } = state.progress!;
      const stored = end ?? (await listPieces(run, timeline, 'log', before?.last)).at(-1) ?? before;
      if (!state.mayStore || state.progress?.timeline !== timeline) return;
      const hasGap = stored !== undefined && stored.last < last;
      if (hasGap) await this.#recordGap(run, timeline, stored.last, last);
      else if (stored === undefined) await disownEarlierAttempts(run, timeline, last);
      await putNote(run, timeline, { kind: 'tracked', number: last });
      const snapshot = await this.#put(run, timeline, piece);
      const isRepair = isBroken(state.progress);
      if (isRepair) {
        const pauseMs = Math.min(REPAIR_PAUSE_MS_MAX, 2 * this.repaired.pauseMs || REPAIR_PAUSE_MS);
        this.repaired = { atMs: run.clock.monotonicMs(), pauseMs };
      }
      const news = { snapshot, end: snapshot, oldest: oldest ?? snapshot, keys: state.keys };
      const repairs = { floor: hasGap ? last : 0, repair: isRepair ? last : 0 };
      state.advance(timeline, { ...news, ...repairs, level: piece.summary.featureLevel });
    });
  }

  async prune(run: Run): Promise<void> {
    const { replica, clock, retentionMs } = this.#state.options;
    const { timeline } = this.#state.progress!;
    // The log's wall time is the members' median, so one clock that is ahead deletes nothing early.
    const now = { wall: Math.min(clock.wallMs(), replica.state.wall), time: replica.state.time };
    const expired = await findExpired(run, timeline, now, retentionMs);
    if (expired)
      this.#state.advance(timeline, { oldest: pointOf(expired.base), floor: expired.base.last });
    const refusal = expired && (await deleteExpired(run, expired));
    this.prunedMs = clock.monotonicMs();
    if (refusal === undefined) return;
    const advice = 'if the target locks its files, make --backup-retention longer than the lock';
    throw new Error(`expired pieces stay, because it ${refusal.message}; ${advice}`);
  }

  async #put(run: Run, timeline: string, piece: Piece): Promise<Point> {
    const { encryption, compress } = this.#state.options;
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
}
