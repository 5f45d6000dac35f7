import {
  type Archive,
  type Deletion,
  describeGap,
  formatTime,
  gapsOf,
  type Piece,
  rangesOf,
  type Timeline,
} from '@lockstep/backup';
import { formatBytes, printable } from '@lockstep/model';
import { printJson } from '../../client/output.ts';
import { printTable } from '../../client/table.ts';
import { type ArchiveFlags, openArchive } from './open-archive.ts';

const HEADERS_AT_ONCE = 16;
/** A cluster that often deletes much would otherwise fill the screen. */
const DELETIONS_SHOWN = 50;

type Listed = Awaited<ReturnType<typeof listed>>;

/** `lockstep backup list`. Reads names and headers, so it needs no key. */
export async function listArchive(
  place: string,
  flags: ArchiveFlags,
  json: boolean,
): Promise<void> {
  const { archive, cluster } = await openArchive(place, flags);
  const clusters: Listed[] = [];
  for (const timeline of cluster === undefined ? archive.timelines : [archive.timeline(cluster)]) {
    clusters.push(await listed(archive, timeline));
  }
  archive.target.close();
  const damaged = [...archive.damaged.keys()].map((name) => archive.describeDamage(name));
  if (json) return printJson({ archive: archive.target.url, clusters, damaged });
  for (const one of clusters) print(one, archive.timelines.length > 1);
  for (const damage of damaged) console.log(printable(`Warning: ${damage}.`));
}

async function listed(archive: Archive, timeline: Timeline) {
  const ranges = rangesOf(timeline);
  const newest = timeline.snapshots.at(-1);
  const deletions = await deletionsIn(archive, timeline.logs);
  const floor = timeline.notes?.findLast(({ kind }) => kind === 'damaged')?.number ?? 0;
  const hasDamage = timeline.snapshots.some(({ last }) => last < floor);
  const repairedAt = timeline.snapshots.find(({ last }) => last >= floor)?.wallMax;
  return {
    cluster: timeline.name,
    sizeBytes: [...timeline.snapshots, ...timeline.logs].reduce((sum, { size }) => sum + size, 0),
    encryptedTo: (newest && (await archive.summary(newest)))?.recipients,
    ranges: ranges.map(({ from, to, snapshots }) => ({ from, to, snapshots: snapshots.length })),
    gaps: gapsOf(timeline),
    damage: hasDamage ? { repairedAt } : undefined,
    deletions: deletions.map((deletion) => {
      const before = deletion.index - 1;
      const isKept = ranges.some(({ from, to }) => from.index <= before && before <= to.index);
      return { ...deletion, restoreIndex: isKept ? before : undefined };
    }),
  };
}

export async function deletionsIn(archive: Archive, logs: readonly Piece[]): Promise<Deletion[]> {
  const pieces = logs.filter(({ hasDeletions }) => hasDeletions);
  // Pieces can overlap.
  const found = new Map<string, Deletion>();
  for (let at = 0; at < pieces.length; at += HEADERS_AT_ONCE) {
    const some = pieces.slice(at, at + HEADERS_AT_ONCE).map((piece) => archive.summary(piece));
    for (const one of (await Promise.all(some)).flatMap((summary) => summary?.deletions ?? [])) {
      found.set(`${one.index} ${one.keyspace}`, one);
    }
  }
  return [...found.values()].sort((a, b) => a.index - b.index);
}

function print(
  { cluster, sizeBytes, encryptedTo, ranges, gaps, damage, deletions }: Listed,
  hasOthers: boolean,
): void {
  const choice = hasOthers ? `--cluster ${cluster} ` : '';
  const keys = encryptedTo?.length ? `encrypted to ${encryptedTo.join(', ')}` : 'not encrypted';
  console.log(
    printable(`Cluster ${cluster}: ${formatBytes(sizeBytes)}${encryptedTo ? `, ${keys}` : ''}`),
  );
  if (ranges.length === 0) console.log('Nothing can be restored, because no snapshot is stored.');
  else {
    printTable(
      ['FROM', 'TO', 'REVISIONS', 'SNAPSHOTS'],
      ranges.map(({ from, to, snapshots }) => [
        formatTime(from.wall),
        formatTime(to.wall),
        `${from.revision} to ${to.revision}`,
        String(snapshots),
      ]),
    );
  }
  for (const gap of gaps) console.log(`Gap: ${describeGap(gap)}.`);
  if (damage !== undefined) {
    const before = damage.repairedAt ? ` before ${formatTime(damage.repairedAt)}` : '';
    console.log(
      `Warning: the cluster found damage, so points${before} may be lost. ` +
        'Verify the archive to see which.',
    );
  }
  if (deletions.length === 0) return;
  const part = `, the newest ${DELETIONS_SHOWN} of ${deletions.length} (--json shows all)`;
  console.log(`Large deletions${deletions.length > DELETIONS_SHOWN ? part : ''}:`);
  printTable(
    ['TIME', 'KEYSPACE', 'DELETED', 'THE STATE BEFORE'],
    deletions
      .slice(-DELETIONS_SHOWN)
      .map(({ wall, keyspace, keys, keysBefore, restoreIndex }) => [
        formatTime(wall),
        keyspace,
        `${keys} of ${keysBefore}`,
        restoreIndex === undefined ? 'not stored' : `${choice}--at-index ${restoreIndex}`,
      ]),
  );
}
