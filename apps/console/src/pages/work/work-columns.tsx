import type { GroupView, InstanceView, JobView } from '@lockstep/admin/api';
import { rangesText, scheduleText } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { formatCount } from '../../text/format.ts';
import { formatTime } from '../../text/time.ts';
import { Badge, type Tone } from '../../widgets/badge.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import type { Column } from '../../widgets/row-list.tsx';

export interface JobRow {
  readonly id: string;
  readonly job: JobView;
}

/** Without an instance, the row has the group's partitions that nobody holds. */
export interface ShareRow {
  readonly id: string;
  readonly group: GroupView;
  readonly instance?: InstanceView;
}

const TONES: Readonly<Record<JobView['state'], Tone>> = {
  waiting: 'neutral',
  running: 'accent',
  retrying: 'warning',
  interrupted: 'warning',
  overdue: 'error',
  ahead: 'error',
};

function When({ at }: { readonly at: number }): VNode {
  const utc = new Date(at).toISOString();
  return (
    <time class="numeric" dateTime={utc} title={utc}>
      {formatTime(at)}
    </time>
  );
}

function Outcome({ job: { last } }: JobRow): VNode | null {
  if (last === undefined) return null;
  const hasSucceeded = last.outcome === 'succeeded';
  return (
    <span title={`Attempt ${last.attempt}, on ${last.owner}`}>
      <Badge tone={hasSucceeded ? 'good' : 'error'}>{last.outcome.slice(0, 12)}</Badge>
    </span>
  );
}

export const JOB_COLUMNS: readonly Column<JobRow>[] = [
  { name: 'name', title: 'Job', cell: ({ job }) => <ClippedText value={job.name} /> },
  {
    name: 'schedule',
    title: 'Schedule',
    cell: ({ job }) => <ClippedText value={scheduleText(job.schedule)} />,
  },
  {
    name: 'state',
    title: 'State',
    cell: ({ job }) => <Badge tone={TONES[job.state]}>{job.state}</Badge>,
  },
  {
    name: 'holder',
    title: 'Holder',
    cell: ({ job }) => <ClippedText value={job.holder?.owner ?? ''} />,
  },
  { name: 'last', title: 'Last run', cell: ({ job }) => job.last && <When at={job.last.due} /> },
  { name: 'outcome', title: 'Outcome', cell: (row) => <Outcome {...row} /> },
  { name: 'next', title: 'Next', cell: ({ job }) => <When at={job.next} /> },
];

const shareOf = ({ group, instance }: ShareRow): readonly number[] =>
  instance?.partitions ?? group.unheld;

export const SHARE_COLUMNS: readonly Column<ShareRow>[] = [
  { name: 'name', title: 'Group', cell: ({ group }) => <ClippedText value={group.name} /> },
  {
    name: 'holder',
    title: 'Instance',
    cell: ({ instance }) =>
      instance ? <ClippedText value={instance.owner} /> : <Badge tone="error">no holder</Badge>,
  },
  {
    name: 'published',
    title: 'Value',
    cell: (row) => <ClippedText value={row.instance?.value ?? ''} />,
  },
  {
    name: 'share',
    title: 'Share',
    cell: (row) => `${formatCount(shareOf(row).length)} of ${formatCount(row.group.partitions)}`,
  },
  {
    name: 'partitions',
    title: 'Partitions',
    cell: (row) => <ClippedText value={rangesText(shareOf(row))} />,
  },
];
