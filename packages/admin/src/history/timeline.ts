// Each member records the cluster's events as it sees them. An answer merges all members' events.

import { performance } from 'node:perf_hooks';
import { BLANK, hashOf, type Journal, Kind, Topic } from '@lockstep/journal';
import type { ClusterEvent, HistoryGap } from '../api.ts';
import type { TimelineEvent } from './api.ts';
import { SEARCH_MS } from './find-holds.ts';
import { reasonText } from './gap-reasons.ts';
import { mergeLeaderEvents } from './leader-events.ts';

const EVENTS_MAX = 200;
const KINDS = 'election leader quorum membership snapshot alarm audit'.split(' ');

export interface Period {
  readonly since: number;
  readonly until: number;
}

export interface Timeline {
  readonly events: readonly TimelineEvent[];
  readonly gaps: readonly HistoryGap[];
}

export function recordEvent(
  journal: Journal,
  member: string,
  { kind, at, level, text }: Omit<ClusterEvent, 'sequence'>,
): void {
  journal.append({
    ...BLANK,
    kind: Kind.Event,
    at,
    key: kind,
    owner: member,
    details: [level, text],
  });
}

export async function readTimeline(
  journal: Journal,
  self: string,
  { since, until }: Period,
): Promise<Timeline> {
  const events: TimelineEvent[] = [];
  const [unsearched] = await journal.scan({
    deadlineMs: performance.now() + SEARCH_MS,
    wants: (index) =>
      index.bounds.lastAt >= since &&
      index.bounds.firstAt <= until &&
      index.mayHave(Topic.Kind, Kind.Event),
    visit(cursor) {
      if (cursor.kind !== Kind.Event || cursor.at < since || cursor.at > until) return true;
      const {
        at,
        key: kind,
        owner: member,
        details: [level, text = ''],
      } = cursor.read();
      return events.push({ kind, at, level, text, member } as TimelineEvent) <= EVENTS_MAX;
    },
  });
  const cutAt = events.length > EVENTS_MAX ? events.pop()!.at : unsearched?.until.at;
  const reason = `Older events of ${self} are left out. Ask for a shorter time to see them.`;
  // No other member has this one's events.
  const gaps = journal
    .gaps({ hashes: KINDS.map(hashOf), tenants: [0] })
    .filter((gap) => gap.reason !== 'snapshot')
    .filter((gap) => gap.from.at <= until && gap.until.at >= since)
    .map((gap) => ({
      from: gap.from.at,
      until: Math.max(gap.from.at, gap.until.at),
      reason: `Events of ${self} may be missing. ${reasonText(gap.reason)}`,
    }));
  if (cutAt !== undefined) gaps.push({ from: since, until: cutAt, reason });
  return { events: events.reverse(), gaps };
}

/** Oldest first. */
export function mergeTimelines(timelines: readonly Timeline[]): Timeline {
  const events = timelines.flatMap((one) => one.events).sort((a, b) => a.at - b.at);
  return { events: mergeLeaderEvents(events), gaps: timelines.flatMap((one) => one.gaps) };
}
