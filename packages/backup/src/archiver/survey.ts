// Finds where the backup continues, when no running member knows.
import { createHash } from 'node:crypto';
import { UnknownFormatError } from '@lockstep/model';
import { caughtUp, type Replica } from '@lockstep/replica';
import {
  MEMBERS_PREFIX,
  memberFileName,
  type NamedPiece,
  parseTimeline,
  readSummary,
  type Summary,
  timelineName,
} from '../format/index.ts';
import { floorOf, listNotes, listPieces } from './folder.ts';
import type { History } from './history.ts';
import type { Run } from './job.ts';
import { ABANDONED, type Progress, pointOf } from './progress.ts';
import { readStored, unlessDamaged } from './reading.ts';

export interface Surveyed {
  readonly replica: Replica;
  readonly history: History;
  readonly run: Run;
  /** A timeline that is not to be continued. */
  readonly abandoned: string | undefined;
}

export interface Found {
  readonly progress: Progress;
  /** The number of the `writer` note that must be stored before any piece. */
  readonly writer: number;
  /** The timeline that names one of this cluster's members, but is not continued. */
  readonly left?: string | undefined;
}

/** A short text that is equal for equal sets of public keys, and empty for none. */
export const keysOf = (recipients: readonly string[]): string =>
  recipients.length === 0
    ? ''
    : createHash('sha256').update(recipients.toSorted().join()).digest('hex').slice(0, 16);

/** Continues the newest timeline with one of this cluster's members, or names a new one. */
export async function survey(parts: Surveyed): Promise<Found> {
  const { replica, run, abandoned } = parts;
  const cluster = replica.state.clusterId.toString(16).padStart(16, '0');
  const files = await run.list(MEMBERS_PREFIX + cluster);
  const members = [...replica.state.members(), ...replica.state.removedMembers()];
  const own = files.flatMap(({ name }) => {
    const timeline = name.slice(MEMBERS_PREFIX.length).split('_')[0]!;
    const isOwn = members.some((one) => memberFileName(timeline, one.dataDirectory) === name);
    return isOwn && parseTimeline(timeline) ? timeline : [];
  });
  const left = own.at(-1);
  const found = left !== undefined && left !== abandoned && (await read(parts, left));
  if (found) return found;
  // The newest can be that of a copy. An older one must end with an entry of this cluster.
  for (const timeline of [...new Set(own)].reverse().slice(1)) {
    const older = abandoned === undefined ? await read(parts, timeline) : undefined;
    if (older?.progress.end !== undefined) return older;
  }
  // A member that is cut off must not begin a timeline of its own.
  await caughtUp(replica);
  const taken = [left, abandoned].map((name = '') => parseTimeline(name)?.begunMs ?? 0);
  const timeline = timelineName(cluster, Math.max(replica.state.wall, Math.max(...taken) + 1));
  return { progress: { timeline }, writer: 1, left };
}

/** Undefined if the timeline has a history that this cluster does not share, or a newer format. */
async function read(
  { replica, run, history }: Surveyed,
  timeline: string,
): Promise<Found | undefined> {
  const notes = await listNotes(run, timeline);
  const floor = floorOf(notes);
  if (floor >= ABANDONED) return undefined;
  const claim = notes.findLast(({ kind }) => kind === 'writer');
  if (claim && (await history.compareWriter(run, timeline, claim)) === 'other') return undefined;
  const writer = (claim?.number ?? 0) + 1;
  const snapshots = await listPieces(run, timeline, 'snapshot');
  const snapshot = snapshots.at(-1);
  const end = (await listPieces(run, timeline, 'log', snapshot?.last)).at(-1) ?? snapshot;
  if (end === undefined) return { progress: { timeline, floor }, writer };
  const summaryOf = ({ name }: NamedPiece): Promise<Summary | undefined> =>
    readStored(run, name, (bytes) => readSummary(name, bytes)).catch(unlessDamaged);
  try {
    const summary = await summaryOf(end);
    const verdict = await history.compare(end.last, summary);
    if (verdict === 'other') return undefined;
    const ofSnapshot = snapshot && (await summaryOf(snapshot));
    const recipients = (ofSnapshot ?? summary)?.recipients;
    // A damaged snapshot is replaced anyway, once the checks have reported it.
    const level = (ofSnapshot ?? replica.state).featureLevel;
    const keys = recipients && keysOf(recipients);
    // Whether the pieces are intact is left to the checks.
    const points = snapshot && {
      oldest: pointOf(snapshots[0]!),
      snapshot: pointOf(snapshot),
      end: verdict === 'own' ? pointOf(end) : undefined,
    };
    return { progress: { timeline, floor, keys, level, ...points }, writer };
  } catch (error) {
    if (error instanceof UnknownFormatError) return undefined;
    throw error;
  }
}
