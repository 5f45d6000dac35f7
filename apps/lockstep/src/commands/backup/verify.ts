import {
  type Archive,
  describeGap,
  describePoint,
  gapsOf,
  rangesOf,
  type Timeline,
  verifyTimeline,
} from '@lockstep/backup';
import { printable } from '@lockstep/model';
import { printJson } from '../../client/output.ts';
import { Progress } from '../../client/progress.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { openArchivePoint } from './archive-source.ts';
import { plainWarnings } from './keys.ts';
import { type ArchiveFlags, openArchive, withVerifiedScratch } from './open-archive.ts';

/** `lockstep backup verify`: of every piece, or of those that one point needs. */
export async function verifyArchive(
  place: string,
  flags: ArchiveFlags,
  json: boolean,
): Promise<void> {
  const { ok, report, lines } = await (flags.wanted ? verifyPoint : verifyAll)(place, flags);
  if (json) printJson({ ok, ...report });
  else console.log(lines.map(printable).join('\n'));
  if (!ok) process.exitCode = EXIT_CODES.failure.code;
}

interface Outcome {
  readonly ok: boolean;
  readonly report: object | undefined;
  readonly lines: readonly string[];
}

async function verifyPoint(place: string, flags: ArchiveFlags): Promise<Outcome> {
  const source = await openArchivePoint(place, flags);
  const progress = new Progress('Verifying', { unit: 'bytes', total: source.sizeBytes });
  await withVerifiedScratch((checkpoint) => source.fill(checkpoint, progress)).finally(() => {
    progress.finish();
    source.close();
  });
  const lines = ['The point can be restored, and the state hashes match.', ...source.summary!];
  return { ok: source.damaged.length === 0, report: source.json, lines };
}

async function verifyAll(place: string, flags: ArchiveFlags): Promise<Outcome> {
  const { archive, cluster } = await openArchive(place, flags);
  const timelines = cluster === undefined ? archive.timelines : [archive.timeline(cluster)];
  const pieces = timelines.flatMap(({ snapshots, logs }) => [...snapshots, ...logs]);
  const total = pieces.reduce((sum, { size }) => sum + size, 0);
  const progress = new Progress('Verifying', { unit: 'bytes', total });
  archive.onBytes = (count) => progress.add(count);
  const clusters: ReturnType<typeof findings>[] = [];
  try {
    for (const timeline of timelines) {
      clusters.push(
        findings(archive, await verifyTimeline(archive, timeline, withVerifiedScratch)),
      );
    }
  } finally {
    progress.finish();
    archive.target.close();
  }
  const lines = clusters.flatMap(({ cluster, pieces, errors, warnings, ranges }) => [
    errors.length === 0
      ? `Cluster ${cluster}: all ${pieces} pieces are intact, and the state hashes match.`
      : `Cluster ${cluster}:`,
    ...errors.map((error) => `  Error: ${error}.`),
    ...warnings.map((warning) => `  Warning: ${warning}.`),
    ...ranges.map(
      ({ from, to }) => `  Can restore ${describePoint(from)} to ${describePoint(to)}.`,
    ),
  ]);
  return { ok: clusters.every(({ errors }) => errors.length === 0), report: { clusters }, lines };
}

function findings(archive: Archive, timeline: Timeline) {
  const names = [...timeline.snapshots, ...timeline.logs].map(({ name }) => name);
  const plainPieces = names.filter((name) => archive.plain.has(name));
  const gaps = gapsOf(timeline);
  return {
    cluster: timeline.name,
    pieces: names.length,
    errors: [
      ...names.filter((name) => archive.damaged.has(name)).map((n) => archive.describeDamage(n)),
      ...gaps.filter(({ isLost }) => isLost).map(describeGap),
      ...(timeline.snapshots.length === 0 ? ['no snapshot is stored'] : []),
    ],
    warnings: [
      ...gaps.filter(({ isLost }) => !isLost).map(describeGap),
      ...plainWarnings(plainPieces),
    ],
    plainPieces,
    ranges: rangesOf(archive.intact(timeline)).map(({ from, to }) => ({ from, to })),
  };
}
