// Lays out holds and waits along a time axis.
import type { History, Hold, HolderOrWaiter } from '@lockstep/admin/api';

export interface Axis {
  readonly from: number;
  readonly until: number;
}

const SPAN_MS_MIN = 2000;
const MARGIN = 0.04;

export const isLost = ({ end }: Hold): boolean =>
  end !== undefined && end.kind !== 'released' && end.kind !== 'unknown';

/** Fits the holds and waits, so that an old incident is as legible as a new one. */
export function axisOf({ at, holds }: History, waiters: readonly HolderOrWaiter[]): Axis {
  const times = [
    ...holds.flatMap(({ queuedAt, grantedAt, end }) => [queuedAt, grantedAt, end?.at ?? at]),
    ...waiters.flatMap(({ ageMs = 0 }) => [at - ageMs, at]),
  ].filter((time) => time !== undefined);
  const until = times.length === 0 ? at : Math.max(...times);
  const from = Math.min(...times, until - SPAN_MS_MIN);
  const margin = MARGIN * (until - from);
  return { from: from - margin, until: until + margin };
}

/** The style of an element that covers an interval. An unknown start is the start of the axis. */
export function extentOf(
  axis: Axis,
  from: number | undefined,
  until: number,
): { left: string; width: string } {
  const percent = (time: number): number =>
    100 * Math.min(1, Math.max(0, (time - axis.from) / (axis.until - axis.from)));
  const left = percent(from ?? axis.from);
  return { left: `${left}%`, width: `${Math.max(0, percent(until) - left)}%` };
}
