import type { JobView } from '@lockstep/admin/api';
import { scheduleText } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { formatDuration } from '../../text/format.ts';
import { causeOf } from '../../text/work.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import type { Column } from '../../widgets/row-list.tsx';
import { Time } from '../../widgets/time.tsx';
import { JOB_STATES, lookOf, StateBadge } from './badges.tsx';

export interface JobRow {
  readonly id: string;
  readonly job: JobView;
  readonly now: number;
}

/** The most telling fact about the state. */
function noteOf({ job: { state, run, next, paused, gap }, now }: JobRow): string {
  const since = (at: number): string => formatDuration(now - at);
  if (run && (state === 'running' || state === 'long-running')) {
    return `for ${since(run.startedAt)}${paused ? ', then paused' : ''}`;
  }
  if (run && state === 'retrying') return `attempt ${run.attempt}: ${causeOf(run) ?? 'failed'}`;
  if (state === 'overdue') return `by ${since(run?.due ?? next)}`;
  return paused?.reason || (gap ? 'a restore has skipped times' : '');
}

const Last = ({ job: { last } }: JobRow): VNode | undefined =>
  last && (
    <span class="stack">
      <span class="with-note">
        <StateBadge look={lookOf(last.outcome)} />
        {last.outcome !== 'succeeded' && <ClippedText value={causeOf(last) ?? ''} />}
      </span>
      <Time at={last.due} />
    </span>
  );

export const JOB_COLUMNS: readonly Column<JobRow>[] = [
  {
    name: 'name',
    title: 'Job',
    cell: ({ job }) => (
      <span class="stack">
        <ClippedText value={job.name} />
        <ClippedText value={scheduleText(job.schedule)} />
      </span>
    ),
  },
  {
    name: 'state',
    title: 'State',
    cell: (row) => (
      <span class="stack">
        <StateBadge look={JOB_STATES[row.job.state]} />
        {noteOf(row) !== '' && <ClippedText value={noteOf(row)} />}
      </span>
    ),
  },
  {
    name: 'holder',
    title: 'Holder',
    cell: ({ job }) => job.holder && <ClippedText value={job.holder.owner} />,
  },
  { name: 'last', title: 'Last run', cell: Last },
  { name: 'next', title: 'Next', cell: ({ job }) => <Time at={job.next} /> },
];
