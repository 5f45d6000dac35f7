import type { Archive } from './archive.ts';
import { replay, UnreachableError, type WithScratch } from './replay.ts';
import { chainAfter, type Piece, rangesOf, type Timeline, timelinesOf } from './timeline.ts';

/**
 * Restores each snapshot and replays the log up to the next one, then reads the pieces that this
 * did not need. The findings are in `archive.damaged`. Returns the timeline without the pieces
 * that retention has deleted meanwhile.
 */
export async function verifyTimeline(
  archive: Archive,
  timeline: Timeline,
  withScratch: WithScratch,
): Promise<Timeline> {
  for (const { snapshots, logs } of rangesOf(timeline)) {
    for (const [i, snapshot] of snapshots.entries()) {
      const next = snapshots[i + 1]?.last ?? Number.POSITIVE_INFINITY;
      const chain = chainAfter(logs, snapshot.last);
      // A hash is recorded at the end of a piece, so the replay ends with a whole piece.
      const { last } = chain.find((piece) => piece.last >= next) ?? chain.at(-1) ?? snapshot;
      const upToThis = { ...timeline, snapshots: snapshots.slice(0, i + 1) };
      await withScratch((checkpoint) => replay(archive, upToThis, last, checkpoint)).catch(
        (error: unknown) => {
          if (!(error instanceof UnreachableError)) throw error;
        },
      );
    }
  }
  const isUnread = ({ name }: Piece): boolean =>
    !archive.checked.has(name) && !archive.damaged.has(name);
  for await (const _ of archive.logs(timeline.logs.filter(isUnread)));

  const [now] = timelinesOf(await archive.target.list(`${timeline.name}/`));
  const kept = new Set([...(now?.snapshots ?? []), ...(now?.logs ?? [])].map(({ name }) => name));
  const isKept = ({ name }: Piece): boolean => kept.has(name);
  const { name, snapshots, logs } = timeline;
  return {
    name,
    snapshots: snapshots.filter(isKept),
    logs: logs.filter(isKept),
    notes: now?.notes,
  };
}
