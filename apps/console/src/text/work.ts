// Jobs and groups in words.
import type { AttemptView, JobRunView, JobView, TimeRange } from '@lockstep/admin/api';
import { rangesText } from '@lockstep/model/names';
import { formatCount } from './format.ts';
import { formatTime } from './time.ts';

export const spanText = ({ from, to }: TimeRange): string =>
  `from ${formatTime(from)} to ${formatTime(to)}`;

export const requestText = (request: JobView['requests'][number]): string =>
  'due' in request ? `The run for ${formatTime(request.due)}` : `The runs ${spanText(request)}`;

/** Why an attempt has failed, as far as its instance has reported that. */
export function causeOf({ error, exitCode }: AttemptView | JobRunView): string | undefined {
  return error || (exitCode === undefined ? undefined : `exit code ${exitCode}`);
}

/** The host of an owner such as `web-1:412`. */
export const hostOf = (owner: string): string | undefined => /^(.+):\d+$/s.exec(owner)?.[1];

/** As in `0-3, 7`, and cut after `rangesMax` ranges: a group may have 32,768 of them. */
export function partitionsText(partitions: readonly number[], rangesMax: number): string {
  let [end, ranges] = [0, 0];
  for (; end < partitions.length; end++) {
    if (partitions[end]! - 1 !== partitions[end - 1] && ++ranges > rangesMax) break;
  }
  const rest = end < partitions.length ? ` and ${formatCount(partitions.length - end)} more` : '';
  return rangesText(partitions.slice(0, end)) + rest;
}
