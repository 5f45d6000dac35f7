import type { JobDetails } from '@lockstep/admin/api';
import { scheduleText } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { linkTo, setParams } from '../../state/route.ts';
import { formatCount, formatDuration, plural } from '../../text/format.ts';
import { requestText } from '../../text/work.ts';
import { Icon } from '../../widgets/icon.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { Failure, Loading } from '../../widgets/placeholder.tsx';
import { Name } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';
import { INSTANCE_STATES, JOB_STATES, StateBadge } from './badges.tsx';
import { DrainButton } from './drain-dialogs.tsx';
import {
  DropDialog,
  PauseDialog,
  RangeDialog,
  ResetDialog,
  ResumeDialog,
  RunDialog,
  StopDialog,
} from './job-dialogs.tsx';
import { JobOutlook } from './job-outlook.tsx';
import { JobRuns } from './job-runs.tsx';
import { WorkButton } from './work-dialog.tsx';

const REFRESH_MS = 1000;
const INSTANCES_SHOWN = 50;
const MISSED = { latest: 'the latest runs', all: 'all run', none: 'none runs' };

interface Props {
  readonly job: JobDetails;
}

const Actions = ({ job }: Props): VNode => (
  <fieldset class="work-actions" aria-label="Actions">
    <WorkButton dialog={<RunDialog job={job} />} isGentle>
      <Icon name="play" />
      Run now…
    </WorkButton>
    <WorkButton dialog={<RangeDialog job={job} {...(job.gap && { range: job.gap })} />} isGentle>
      <Icon name="clock" />
      {job.gap ? 'Run the skipped times…' : 'Run past times…'}
    </WorkButton>
    <WorkButton
      dialog={job.paused ? <ResumeDialog job={job} /> : <PauseDialog job={job} />}
      isGentle
    >
      <Icon name={job.paused ? 'play' : 'pause'} />
      {job.paused ? 'Resume…' : 'Pause…'}
    </WorkButton>
    {job.run && (
      <WorkButton dialog={<StopDialog job={job} due={job.run.due} />}>
        <Icon name="stop" />
        Stop the run…
      </WorkButton>
    )}
    {(job.state === 'ahead' || job.gap) && (
      <WorkButton dialog={<ResetDialog job={job} />}>
        <Icon name="undo" />
        Reset…
      </WorkButton>
    )}
  </fieldset>
);

const Facts = ({ job: { name, state, schedule, next, holder, options } }: Props): VNode => (
  <dl class="pairs">
    <dt>State</dt>
    <dd>
      <StateBadge look={JOB_STATES[state]} />
    </dd>
    <dt>Schedule</dt>
    <dd>
      <Name value={scheduleText(schedule)} />
    </dd>
    <dt>Next</dt>
    <dd>
      <Time at={next} />
    </dd>
    {holder && (
      <div>
        <dt>Holder</dt>
        <dd>
          <a href={linkTo('locks', { protocol: 'etcd', name })}>
            <Name value={holder.owner} />
          </a>
          <span class="muted">, token {holder.token}</span>
        </dd>
      </div>
    )}
    {options && (
      <div>
        <dt>Limits</dt>
        <dd>
          {plural(options.attempts, 'attempt')},{' '}
          {options.timeLimit ? `up to ${formatDuration(options.timeLimit)} each` : 'no time limit'}
        </dd>
        <dt>Missed times</dt>
        <dd>{MISSED[options.missed]}</dd>
      </div>
    )}
  </dl>
);

const Requests = ({ job }: Props): VNode => (
  <section>
    <div class="section-header">
      <h3>Requested, and waiting</h3>
      <WorkButton dialog={<DropDialog job={job} />}>Drop…</WorkButton>
    </div>
    <ol class="small" aria-label="Requests">
      {job.requests.map((request, index) => (
        <li key={index}>{requestText(request)}</li>
      ))}
    </ol>
  </section>
);

const Instances = ({ job: { instances, holder } }: Props): VNode => (
  <section>
    <h3>{instances.length === 0 ? 'No live instance' : plural(instances.length, 'instance')}</h3>
    <ul class="instances" aria-label="Instances">
      {instances
        .toSorted((a, b) => Number(b.owner === holder?.owner) - Number(a.owner === holder?.owner))
        .slice(0, INSTANCES_SHOWN)
        .map(({ id, owner, isDrained = false, isOld }) => (
          <li key={id} class="section-header">
            <p>
              <Name value={owner} />{' '}
              {owner === holder?.owner && <StateBadge look={JOB_STATES.running} />}{' '}
              {isDrained && <StateBadge look={INSTANCE_STATES.drained} />}
            </p>
            {isOld ? (
              <small>Library of 0.11.0</small>
            ) : (
              <DrainButton owner={owner} isDrained={isDrained} />
            )}
          </li>
        ))}
    </ul>
    {instances.length > INSTANCES_SHOWN && (
      <p class="muted small">and {formatCount(instances.length - INSTANCES_SHOWN)} more</p>
    )}
  </section>
);

const close = (): void => setParams({ name: undefined, run: undefined }, 'push');

/** It loads the job again when `version` changes. */
export function JobPanel({ name, version }: { name: string; version: number }): VNode {
  const path = withQuery('job', { name });
  const { data: job, error } = useResource<JobDetails>(path, { everyMs: REFRESH_MS, version });
  return (
    <Panel kind="Job" name={name} onClose={close}>
      {error && <Failure error={error} />}
      {!job && !error && <Loading what="the job" />}
      {job && (
        <>
          <section>
            <JobOutlook job={job} />
            <Actions job={job} />
          </section>
          <Facts job={job} />
          {job.requests.length > 0 && <Requests job={job} />}
          <JobRuns job={job} />
          <Instances job={job} />
        </>
      )}
    </Panel>
  );
}
