// Finds where the backup continues, when no running member knows.
import { createHash } from 'node:crypto';
import { BinaryFormatError, entryStamps, UnknownFormatError } from '@lockstep/model';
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
import type { Target } from '../target/target.ts';
import type { Journal } from './journal.ts';
import { listPieces, type Progress, pointOf } from './progress.ts';

export interface Surveyed {
  readonly replica: Replica;
  readonly journal: Journal;
  readonly target: Target;
  readonly signal: AbortSignal;
}

/** A short text that is equal for equal sets of public keys, and empty for none. */
export const keysOf = (recipients: readonly string[]): string =>
  recipients.length === 0
    ? ''
    : createHash('sha256').update(recipients.toSorted().join()).digest('hex').slice(0, 16);

/** Continues the newest timeline with one of this cluster's members, or names a new one. */
export async function survey(parts: Surveyed): Promise<Progress> {
  const { replica, target, signal } = parts;
  const cluster = replica.state.clusterId.toString(16).padStart(16, '0');
  const files = await target.list(MEMBERS_PREFIX + cluster, signal);
  const members = [...replica.state.members(), ...replica.state.removedMembers()];
  const own = files.flatMap(({ name }) => {
    const timeline = name.slice(MEMBERS_PREFIX.length).split('_')[0]!;
    const isOwn = members.some((one) => memberFileName(timeline, one.dataDirectory) === name);
    return isOwn ? (parseTimeline(timeline) ?? []) : [];
  });
  const begunMs = own.at(-1)?.begunMs;
  const found = begunMs !== undefined && (await read(parts, timelineName(cluster, begunMs)));
  if (found) return found;
  // A member that is cut off must not begin a timeline of its own.
  await caughtUp(replica);
  return { timeline: timelineName(cluster, Math.max(replica.state.wall, (begunMs ?? 0) + 1)) };
}

/** Undefined if the timeline has a history that this cluster does not share, or a newer format. */
async function read(parts: Surveyed, timeline: string): Promise<Progress | undefined> {
  const { target, signal } = parts;
  const snapshots = await listPieces(target, timeline, 'snapshot', signal);
  const logs = await listPieces(target, timeline, 'log', signal);
  const snapshot = snapshots.at(-1);
  const end = logs.at(-1) ?? snapshot;
  if (end === undefined) return { timeline };
  const newest = snapshot !== undefined && snapshot.last > end.last ? snapshot : end;
  const summaryOf = ({ name }: NamedPiece): Promise<Summary | undefined> =>
    readSummary(name, target.get(name, signal)).catch((error) => {
      if (error instanceof BinaryFormatError) return undefined;
      throw error;
    });
  try {
    const summary = await summaryOf(newest);
    const history = await compareHistory(parts, newest, summary);
    if (history === 'other') return undefined;
    const base = snapshot && (await summaryOf(snapshot));
    const recipients = (base ?? summary)?.recipients;
    const keys = recipients && keysOf(recipients);
    if (snapshot === undefined) return { timeline, keys };
    let reached = snapshot.last;
    for (const { first, last } of logs) if (first <= reached + 1) reached = Math.max(reached, last);
    const continues = history === 'own' && base !== undefined && reached >= end.last;
    return {
      timeline,
      oldest: pointOf(snapshots[0]!),
      snapshot: pointOf(snapshot),
      end: continues ? pointOf(end) : undefined,
      keys,
    };
  } catch (error) {
    if (error instanceof UnknownFormatError) return undefined;
    throw error;
  }
}

/** It is another after the members' disks were put back to an older copy. */
async function compareHistory(
  { replica, journal }: Surveyed,
  { last }: NamedPiece,
  summary: Summary | undefined,
): Promise<'own' | 'other' | 'unknown'> {
  if (last > replica.state.appliedIndex) await caughtUp(replica);
  if (last > replica.state.appliedIndex) return 'other';
  if (summary === undefined || !journal.has(last)) return 'unknown';
  const [entry] = (await journal.pages(last, last).next()).value!;
  const isSame = entry!.term === summary.term && entryStamps(entry!.data).wall === summary.wall;
  return isSame ? 'own' : 'other';
}
