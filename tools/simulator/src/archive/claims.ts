// Compares what members say about the backup with what happened to its pieces.
import type { ArchiverStatus } from '@lockstep/backup';
import type { SimNode } from '../node.ts';
import type { Schedule } from '../plan-terms.ts';
import type { ArchivedCluster } from './archived-cluster.ts';
import type { Bucket, Fate } from './target.ts';

/** For gossip, and for the skew of the clocks. */
const SLACK_MS = 2000;
const MINUTE_MS = 60_000;

/** Whether a restore reaches `to` from the snapshot at `from`. */
function reaches(pieces: readonly Fate[], from: number, to: number): boolean {
  if (!pieces.some(({ kind, last }) => kind === 'snapshot' && last === from)) return false;
  let reached = from;
  for (const { kind, first, last } of pieces.toSorted((a, b) => a.first - b.first)) {
    if (kind === 'log' && first <= reached + 1) reached = Math.max(reached, last);
  }
  return reached >= to;
}

/** When the first snapshot that makes the piece unnecessary was stored. Infinite in the chain. */
function leftChainMs(pieces: readonly Fate[], piece: Fate, newest: number): number {
  const from = piece.kind === 'snapshot' ? piece.last + 1 : piece.last;
  const later = pieces.filter(
    ({ kind, last }) => kind === 'snapshot' && from <= last && last <= newest,
  );
  return Math.min(...later.map(({ storedMs }) => storedMs));
}

export class Claims {
  /** How many claims of safety were checked. */
  checked = 0;
  /** When the last fault ends. A restart forgets sizes, and older pieces need a working target. */
  troubledUntilMs = 0;
  /** The last entry that a copy can share with its original. */
  forkIndex = 0;
  /** When a member last waited for a call that hangs. */
  #hungMs = 0;
  readonly #bucket: Bucket;
  readonly #schedule: Schedule;

  constructor(bucket: Bucket, schedule: Schedule) {
    this.#bucket = bucket;
    this.#schedule = schedule;
  }

  check(cluster: ArchivedCluster): void {
    if (this.#bucket.isHanging) this.#hungMs = this.#bucket.world.nowMs;
    for (const [node, status] of cluster.statuses()) {
      if (status.progress?.end === undefined) continue;
      this.#checkLoss(cluster, node, status);
      if (status.unchecked === undefined) this.#checkPoints(cluster, node, status);
    }
  }

  #checkLoss(
    cluster: ArchivedCluster,
    node: SimNode,
    { progress, behindMs }: ArchiverStatus,
  ): void {
    const { world } = this.#bucket;
    const { state, inContact } = node.replica!;
    const lost = cluster.writes.find(({ revision }) => revision > progress!.end!.revision);
    // A member can only count the writes that it has applied.
    const known = cluster.writes.findLast(({ revision }) => revision <= state.revision);
    if (!inContact || lost === undefined || known === undefined) return;
    const ageMs = Math.round(known.atMs - lost.atMs);
    if (lost.revision > state.revision || behindMs >= ageMs - 5 * SLACK_MS) return;
    const says = `n${node.id} says ${Math.round(behindMs)} ms`;
    world.fail('LossNotUnderstated', `${says}, but the backup lacks ${ageMs} ms of writes`);
  }

  #checkPoints(cluster: ArchivedCluster, node: SimNode, { progress }: ArchiverStatus): void {
    const { world, fates } = this.#bucket;
    const { readWithinMs, retentionMs } = this.#schedule;
    const { timeline, oldest, snapshot, end } = progress!;
    const ageOf = (atMs: number): number => world.nowMs - atMs - SLACK_MS;
    const fail = (why: string): void =>
      world.fail('SafePointRestores', `n${node.id} of the ${cluster.name} relies on ${why}`);
    const pieces = [...fates.values()].filter((piece) => piece.timeline === timeline);
    this.checked++;
    if (this.#bucket.cutRepairs.has(snapshot!.name)) fail(`the cut repair ${snapshot!.name}`);

    const newest = pieces.filter(({ harm }) => {
      if (harm === undefined) return true;
      const needsRead =
        harm.kind === 'rotted' ||
        harm.kind === 'sealed' ||
        (harm.kind === 'cut' && this.troubledUntilMs > 0);
      return ageOf(harm.atMs) < (needsRead ? readWithinMs : MINUTE_MS);
    });
    if (!reaches(newest, snapshot!.last, end!.last)) fail(`${snapshot!.name} up to ${end!.last}`);

    const older = pieces.filter((piece) => {
      const { harm } = piece;
      if (harm === undefined) return true;
      // An archive this small is listed as a whole several times a minute.
      const isListed = harm.kind === 'lost' && this.troubledUntilMs === 0;
      if (harm.kind === 'expired' || isListed) return ageOf(harm.atMs) < MINUTE_MS;
      // The slow read-back takes over once a piece has left the chain, which is checked above.
      const leftMs = leftChainMs(pieces, piece, snapshot!.last);
      return ageOf(Math.max(harm.atMs, this.troubledUntilMs, this.#hungMs, leftMs)) < retentionMs;
    });
    if (!reaches(older, oldest!.last, end!.last)) fail(`all from ${oldest!.name} to ${end!.last}`);

    const mixed = pieces.find(
      ({ writer, last, storedMs, harm }) =>
        writer !== cluster.name &&
        harm === undefined &&
        last > Math.max(snapshot!.last, this.forkIndex) &&
        ageOf(storedMs) > MINUTE_MS,
    );
    if (mixed) fail(`a folder in which the ${mixed.writer} has stored ${mixed.name}`);
  }
}
