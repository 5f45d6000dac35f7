import { decodeEntry, type Index, UnknownFormatError } from '@lockstep/model';
import { type BootstrapCheckpoint, onlyVoters, readBackup } from '@lockstep/replica';
import { digestOf, type Summary } from '../format/index.ts';
import { type Archive, fromNewerVersion } from './archive.ts';
import {
  chainAfter,
  describeGap,
  describePoint,
  gapsOf,
  type Piece,
  rangesOf,
  type Timeline,
} from './timeline.ts';

/** Runs `use` on an empty checkpoint, which is discarded afterwards. */
export type WithScratch = <T>(use: (checkpoint: BootstrapCheckpoint) => Promise<T>) => Promise<T>;

/** Damaged or missing pieces are in the way of a point. */
export class UnreachableError extends Error {}

/** Raft's configuration is no part of the state, and a restore replaces it. */
const configuration = onlyVoters([]);

/** The newest intact snapshot from which the log reaches `index`, and then those log pieces. */
export function piecesFor(archive: Archive, timeline: Timeline, index: Index): [Piece, ...Piece[]] {
  const { snapshots, logs } = archive.intact(timeline);
  // If the newest does not reach the index, no older one does.
  const snapshot = snapshots.findLast(({ last }) => last <= index);
  const chain = snapshot && chainTo(logs, snapshot.last, index);
  if (chain === undefined) throw unreachable(archive, timeline, index);
  return [snapshot!, ...chain];
}

function chainTo(logs: readonly Piece[], from: Index, to: Index): Piece[] | undefined {
  if (from === to) return [];
  const chain = chainAfter(logs, from);
  const end = chain.findIndex(({ last }) => last >= to);
  return end < 0 ? undefined : chain.slice(0, end + 1);
}

/**
 * Brings an empty checkpoint to the state after `index`, with the apply code of a member. Compares
 * the state hash after each whole piece. `applied` is called after each entry.
 */
export async function replay(
  archive: Archive,
  timeline: Timeline,
  index: Index,
  checkpoint: BootstrapCheckpoint,
  applied?: () => void,
): Promise<void> {
  const { machine } = checkpoint;
  const compare = (piece: Piece, { last, digest }: Summary): void => {
    const found = digestOf(machine.stateHash());
    if (machine.appliedIndex === last && found === digest) return;
    archive.damaged.set(piece.name, `it gives state hash ${found}; the cluster recorded ${digest}`);
    throw unreachable(archive, timeline, index);
  };
  compare(...(await loadSnapshot(archive, timeline, index, checkpoint)));
  // After a damaged piece, another can hold the same entries.
  while (machine.appliedIndex < index) {
    const chain = chainTo(archive.intact(timeline).logs, machine.appliedIndex, index);
    if (chain === undefined) throw unreachable(archive, timeline, index);
    for await (const [piece, log] of archive.logs(chain)) {
      if (log === undefined) break;
      try {
        for (const entry of log.entries) {
          if (entry.index <= machine.appliedIndex || entry.index > index) continue;
          const position = { index: entry.index, term: entry.term, configuration };
          checkpoint.apply(position, decodeEntry(entry.data));
          applied?.();
          await checkpoint.room();
        }
      } catch (error) {
        throw error instanceof UnknownFormatError ? fromNewerVersion(piece, error) : error;
      }
      if (piece.last <= index) compare(piece, log.summary);
    }
  }
}

async function loadSnapshot(
  archive: Archive,
  timeline: Timeline,
  index: Index,
  checkpoint: BootstrapCheckpoint,
): Promise<[Piece, Summary]> {
  for (;;) {
    const [piece] = piecesFor(archive, timeline, index);
    const snapshot = await archive.snapshot(piece);
    if (snapshot === undefined) continue;
    const { content, summary } = snapshot;
    // `copy` closes its source before it loads the state, so the memory holds only one of them.
    const source = { ...readBackup(content.read), close: () => content.close() };
    await checkpoint.copy(source, piece.name);
    return [piece, summary];
  }
}

/** Names what is in the way of `index`, and the nearest points that can be restored. */
export function unreachable(archive: Archive, timeline: Timeline, index: Index): Error {
  const gap = gapsOf(timeline).findLast(({ after }) => after.index < index);
  const isInGap = gap !== undefined && index < (gap.before?.index ?? Number.POSITIVE_INFINITY);
  const causes = [
    ...[...archive.damaged.keys()].map((name) => archive.describeDamage(name)),
    ...(isInGap ? [describeGap(gap)] : []),
  ];
  const ranges = rangesOf(archive.intact(timeline));
  const last = ranges.findLast(({ to }) => to.index < index)?.to;
  const next = ranges.find(({ from }) => from.index > index)?.from;
  const advice = [
    last && `the last point before it is ${describePoint(last)}: pass --at-index ${last.index}`,
    next && `the first point after it is ${describePoint(next)}: pass --at-index ${next.index}`,
  ].filter((text) => text !== undefined);
  if (causes.length === 0) causes.push('no snapshot is stored before it');
  if (advice.length === 0) advice.push('no other point of this cluster can be restored');
  return new UnreachableError(`cannot reach the point: ${[...causes, ...advice].join('; ')}`);
}
