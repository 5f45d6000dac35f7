import type { JobDetails, TimeRange } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { get, withQuery } from '../../client/requests.ts';
import { plural } from '../../text/format.ts';
import { formatTime, inputTime } from '../../text/time.ts';
import { spanText } from '../../text/work.ts';
import { Notice } from '../../widgets/notice.tsx';
import { Name } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';
import { WorkDialog } from './work-dialog.tsx';

interface Props {
  readonly job: JobDetails;
}

const DAY_MS = 86_400_000;
const ONE_AT_A_TIME = 'No two runs overlap, and a pause does not hold back a run that you ask for.';

const MISSED = {
  latest: 'Of the times that it has missed, the latest runs now.',
  all: 'Each time that it has missed runs now, one after the other.',
  none: 'The times that it has missed are skipped.',
};

const verifier =
  ({ name }: JobDetails, isDone: (job: JobDetails) => boolean, text: string) =>
  async (): Promise<string | undefined> =>
    isDone(await get<JobDetails>(withQuery('job', { name }))) ? text : undefined;

/** Without `due`, it runs for now. */
export const RunDialog = ({ job, due }: Props & { readonly due?: number }): VNode => (
  <WorkDialog
    title={due === undefined ? 'Run this job now?' : 'Run this time again?'}
    action="Run"
    request={{ action: 'run', name: job.name, due, since: job.now }}
    isGentle
  >
    <p>
      This runs <Name value={job.name} /> once,{' '}
      {due === undefined ? 'besides its schedule' : `for ${formatTime(due)}`}. {ONE_AT_A_TIME}
    </p>
  </WorkDialog>
);

/** The text of a time's input, and the time. An unedited time stays exact in an ambiguous hour. */
function useTimeInput(label: string, initial: number): [at: number, field: VNode] {
  const [text, setText] = useState<string>();
  const at = text === undefined ? initial : new Date(text).getTime();
  return [
    at,
    <label key={label} class="field">
      {label}
      <input
        autofocus
        required
        type="datetime-local"
        step={1}
        defaultValue={inputTime(initial)}
        onInput={(event) => setText(event.currentTarget.value)}
      />
    </label>,
  ];
}

export function RangeDialog({ job, range }: Props & { readonly range?: TimeRange }): VNode {
  const [from, fromField] = useTimeInput('From', range?.from ?? job.now - DAY_MS);
  const [to, toField] = useTimeInput('To', range?.to ?? job.now);
  const isValid = from <= to;
  return (
    <WorkDialog
      title="Run past times?"
      action="Run"
      request={{ action: 'run', name: job.name, from, to, since: job.now }}
      isBlocked={!isValid}
      isGentle
    >
      <div class="field-pair">
        {fromField}
        {toField}
      </div>
      {isValid ? (
        <p>
          This runs <Name value={job.name} /> once for each time of its schedule{' '}
          <b>{spanText({ from, to })}</b>, also if that time has run before. {ONE_AT_A_TIME}
        </p>
      ) : (
        <Notice tone="warning" title="Give two times, the earlier one first." />
      )}
    </WorkDialog>
  );
}

export const PauseDialog = ({ job }: Props): VNode => (
  <WorkDialog
    title="Pause this job?"
    action="Pause"
    request={{ action: 'pause', name: job.name }}
    verify={verifier(job, ({ paused }) => paused !== undefined, 'The job is paused.')}
    isGentle
  >
    <p>
      No scheduled run or retry of <Name value={job.name} /> begins until you resume it. A run that
      has begun goes on. Everyone who opens the job sees your reason.
    </p>
  </WorkDialog>
);

export const ResumeDialog = ({ job }: Props): VNode => (
  <WorkDialog
    title="Resume this job?"
    action="Resume"
    request={{ action: 'resume', name: job.name }}
    verify={verifier(job, ({ paused }) => paused === undefined, 'The job is not paused.')}
    isGentle
  >
    <p>
      <Name value={job.name} /> follows its schedule again.{' '}
      {job.options && MISSED[job.options.missed]}
    </p>
  </WorkDialog>
);

const STOP_WARNING = (
  <Notice tone="warning" title="This only asks the work to stop.">
    If it goes on, only a resource that checks fencing tokens will refuse its late writes.
  </Notice>
);

/** The member refuses the request if another run has begun since. */
export const StopDialog = ({ job, due }: Props & { readonly due: number }): VNode => (
  <WorkDialog
    title="Stop this run?"
    action="Stop"
    request={{ action: 'stop', name: job.name, due }}
    verify={verifier(job, ({ run }) => run?.due !== due, 'That run has ended.')}
  >
    <p>
      This ends the run of <Name value={job.name} /> for <Time at={due} />. It is not repeated, and
      later times run as usual.
    </p>
    {job.run?.outcome === 'running' && STOP_WARNING}
  </WorkDialog>
);

export const DropDialog = ({ job }: Props): VNode => (
  <WorkDialog
    title="Drop the requested runs?"
    action="Drop"
    request={{ action: 'stop', name: job.name }}
    verify={verifier(job, ({ requests }) => requests.length === 0, 'No request waits.')}
  >
    <p>
      This drops {plural(job.requests.length, 'request')} for <Name value={job.name} />.{' '}
      <strong>It also stops the job's unfinished run</strong>, if there is one by then.
    </p>
  </WorkDialog>
);

export const ResetDialog = ({ job }: Props): VNode => (
  <WorkDialog
    title="Reset this job?"
    action="Reset"
    request={{ action: 'reset', name: job.name }}
    verify={verifier(job, ({ state, gap }) => state !== 'ahead' && !gap, 'The job is reset.')}
  >
    {job.state === 'ahead' && (
      <p>
        <Name value={job.name} /> forgets the future times that it has recorded as done, and runs
        them when they come. Correct the wrong clock first.
      </p>
    )}
    {job.gap && (
      <p>
        The times of <Name value={job.name} /> {spanText(job.gap)} stay skipped, and the warning
        about them ends.
      </p>
    )}
  </WorkDialog>
);
