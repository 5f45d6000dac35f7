import {
  describePoint,
  type Point,
  piecesFor,
  replay,
  resolvePoint,
  type Wanted,
} from '@lockstep/backup';
import { printable } from '@lockstep/model';
import type { RestoreSource } from '../restore-source.ts';
import { type ArchiveFlags, openArchive, withScratch } from './open-archive.ts';

/** One point of an archive, for `snapshot restore` and `backup verify`. */
export async function openArchivePoint(
  place: string,
  flags: ArchiveFlags,
): Promise<RestoreSource & { readonly damaged: readonly string[] }> {
  const { archive, cluster } = await openArchive(place, flags);
  const timeline = archive.timeline(cluster);
  const wanted: Wanted = flags.wanted ?? { by: 'newest' };
  const { index, alsoIndex } = await resolvePoint(archive, timeline, wanted, withScratch);
  const damaged = (): string[] =>
    [...archive.damaged.keys()].map((name) => archive.describeDamage(name));
  const { highest, unconfirmed } = await archive.confirmHighest();
  let point: Point;
  const warnings = (): string[] => [
    ...damaged().map((damage) => `${damage}. Other pieces were used instead.`),
    ...(alsoIndex === undefined
      ? []
      : [`The clock went backwards after this point. --at-index ${alsoIndex} also fits the time.`]),
    ...(wanted.by === 'revision' && point.revision < wanted.value
      ? [`The next log entry goes beyond revision ${wanted.value}, and cannot be split.`]
      : []),
  ];
  return {
    // Not the wanted time, which can be spelled in many ways, and not what was stored later.
    fingerprint: `${timeline.name} ${index}`,
    sizeBytes: piecesFor(archive, timeline, index).reduce((sum, { size }) => sum + size, 0),
    async fill(checkpoint, progress) {
      archive.onBytes = (count) => progress.add(count);
      await replay(archive, timeline, index, checkpoint);
      const { revision, wall } = checkpoint.machine;
      point = { index, revision, wall };
    },
    close: () => archive.target.close(),
    highest,
    checkFloor(floor) {
      if (unconfirmed === undefined || unconfirmed.revision < floor) return;
      throw new Error(
        `${archive.target.url}/${unconfirmed.name} is damaged or from a newer version, and its ` +
          `name claims revision ${unconfirmed.revision}, above the new floor ${floor}; ` +
          'if no cluster reached that revision, move it out of the archive; otherwise pass the ' +
          'revision as --bump-revision',
      );
    },
    noun: `point, with --cluster ${timeline.name} --at-index ${index}`,
    get damaged() {
      return damaged();
    },
    get summary() {
      const lines = warnings().map((warning) => `Warning: ${warning}`);
      return [`The state is that of ${describePoint(point)}.`, ...lines].map(
        (line) => `  ${printable(line)}`,
      );
    },
    get json() {
      return { archive: { cluster: timeline.name, ...point, warnings: warnings() } };
    },
  };
}
