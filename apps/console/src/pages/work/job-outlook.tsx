// Answers the first questions about a job: what is wrong, and what happens next?
import type { JobDetails, JobRunView } from '@lockstep/admin/api';
import { shownName } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { formatDuration } from '../../text/format.ts';
import { formatTime } from '../../text/time.ts';
import { causeOf, spanText } from '../../text/work.ts';
import { Notice } from '../../widgets/notice.tsx';
import { Text } from '../../widgets/text.tsx';
import { JOB_STATES } from './badges.tsx';
import { hasFailed } from './job-filters.ts';

type Sentences = readonly [title: string, rest: string];

function failureText(run: JobRunView): string {
  const when = run.endedAt === undefined ? '' : ` at ${formatTime(run.endedAt)}`;
  const end = `Attempt ${run.attempt} ended on ${shownName(run.owner)}${when}`;
  const cause = causeOf(run);
  return cause === undefined ? `${end}.` : `${end}: ${cause}`;
}

function obstacleOf({ holder, instances }: JobDetails): string {
  if (holder) return `${shownName(holder.owner)} holds its lock.`;
  if (instances.length === 0) return 'No instance is live. Start one.';
  if (instances.every(({ isDrained }) => isDrained)) return 'All its instances are drained.';
  return 'Its instances do not begin. Read their logs.';
}

function sentencesOf(job: JobDetails): Sentences | undefined {
  const { state, run, next, now, usualMs, holder, options } = job;
  const due = formatTime(run?.due ?? next);
  if (state === 'overdue') return [`The run for ${due} has not begun.`, obstacleOf(job)];
  if (state === 'no-instance') return [`Nobody can do the run for ${due}.`, obstacleOf(job)];
  if (state === 'ahead') {
    return [
      `It is recorded as done until ${formatTime(next)}.`,
      'A clock was wrong. Correct it, and then reset the job.',
    ];
  }
  if (run === undefined || state === 'paused' || state === 'waiting') return undefined;
  if (state === 'starting')
    return [`The run for ${due} is starting.`, holder ? obstacleOf(job) : ''];
  if (state === 'interrupted') return [`The run for ${due} was interrupted.`, 'It is repeated.'];
  if (state === 'retrying') {
    const count =
      options && run.failures ? `${run.failures} of ${options.attempts} times` : 'so far';
    return [`The run for ${due} has failed ${count}, and will be tried again.`, failureText(run)];
  }
  const usual = usualMs === undefined ? '' : ` It usually needs up to ${formatDuration(usualMs)}.`;
  const long = state === 'long-running' ? ', far longer than usual' : '';
  return [
    `It has been running for ${formatDuration(now - run.startedAt)}${long}.`,
    `This is attempt ${run.attempt} for ${due}, on ${shownName(run.owner)}.${usual}`,
  ];
}

export function JobOutlook({ job }: { readonly job: JobDetails }): VNode {
  const { state, last, paused, gap, isOld, instances } = job;
  const [tone, icon] = JOB_STATES[state];
  const end = last?.outcome === 'failed' ? 'has failed' : 'was abandoned';
  const [title, rest = ''] = sentencesOf(job) ?? [];
  return (
    <>
      {title && (
        <Notice tone={tone} icon={icon} title={title}>
          <Text value={rest} verbatim />
        </Notice>
      )}
      {last && hasFailed(job) && (
        <Notice tone="error" icon="close" title={`The run for ${formatTime(last.due)} ${end}.`}>
          <Text value={failureText(last)} verbatim />
        </Notice>
      )}
      {paused && (
        <Notice tone="neutral" icon="pause" title={`Paused since ${formatTime(paused.at)}.`}>
          By <Text value={paused.by} />
          {paused.reason ? ': ' : '.'}
          <Text value={paused.reason} verbatim />
        </Notice>
      )}
      {gap && (
        <Notice tone="warning" title={`A restore has skipped the times ${spanText(gap)}.`}>
          They may have run after the backup. Run them, or reset the job to leave them out.
        </Notice>
      )}
      {(isOld || instances.some((one) => one.isOld)) && (
        <Notice tone="warning" title="A library of 0.11.0 runs this job.">
          It obeys no pause, stop, request or drain, and keeps no list of runs.
        </Notice>
      )}
    </>
  );
}
