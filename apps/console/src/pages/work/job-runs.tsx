import type { JobDetails } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import { setParams, useRoute } from '../../state/route.ts';
import { type Attempt, runsOf } from '../../state/runs.ts';
import { formatDuration } from '../../text/format.ts';
import { Icon } from '../../widgets/icon.tsx';
import { Name, Text } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';
import { RunDialog } from './job-dialogs.tsx';
import { RunChart } from './run-chart.tsx';
import { AttemptBadges, RunTable } from './run-table.tsx';
import { WorkButton } from './work-dialog.tsx';

const ENDS: Partial<Record<Attempt['outcome'], string>> = {
  lost: 'The instance lost its hold on the job: it crashed, froze or was cut off.',
  stopped: 'The instance was told to stop, and gave the run back.',
  cancelled: 'An operator stopped the run.',
};

function AttemptFacts({ job, attempt }: { job: JobDetails; attempt: Attempt }): VNode {
  const { due, outcome, owner, token, error, exitCode, output } = attempt;
  return (
    <>
      <div class="section-header">
        <p>
          <AttemptBadges {...attempt} /> <b>Attempt {attempt.attempt}</b>
          {attempt.isManual && <span class="muted">, on request</span>}
        </p>
        {job.run?.due !== due && (
          <WorkButton dialog={<RunDialog job={job} due={due} />} isGentle>
            <Icon name="refresh" />
            Run again…
          </WorkButton>
        )}
      </div>
      {outcome in ENDS && <p class="muted small">{ENDS[outcome]}</p>}
      {error && (
        <pre class="value wrapped">
          <Text value={error} verbatim />
        </pre>
      )}
      <dl class="pairs">
        <dt>Due</dt>
        <dd>
          <Time at={due} />
        </dd>
        <dt>Started</dt>
        <dd>
          <Time at={attempt.startedAt} />, {outcome === 'running' ? 'runs for' : 'took'}{' '}
          {formatDuration(attempt.ms)}
        </dd>
        <dt>Instance</dt>
        <dd>
          <Name value={owner} />
          {token > 0 && <span class="muted">, token {token}</span>}
        </dd>
        {exitCode !== undefined && (
          <div>
            <dt>Exit code</dt>
            <dd>{exitCode}</dd>
          </div>
        )}
      </dl>
      {output && (
        <>
          <p class="muted small">The end of its output</p>
          <pre class="value wrapped">
            <Text value={output} verbatim />
          </pre>
        </>
      )}
    </>
  );
}

/** The timeline, the facts of one attempt, and the table. At first that is the newest attempt. */
export function JobRuns({ job }: { readonly job: JobDetails }): VNode {
  const { run } = useRoute().params;
  const card = useRef<HTMLElement>(null);
  const runs = runsOf(job);
  const selected = runs.attempts.find(({ id }) => id === run) ?? runs.attempts[0];
  const select = ({ id }: Attempt): void => {
    setParams({ run: id });
    card.current?.focus();
  };
  return (
    <section aria-label="Runs">
      <h3>Runs</h3>
      {selected === undefined ? (
        <p class="muted">No run is recorded.</p>
      ) : (
        <>
          <RunChart runs={runs} selected={selected} onSelect={select} />
          {run !== undefined && selected.id !== run && (
            <p class="muted small">
              The attempt that you chose is no longer kept. This is the newest.
            </p>
          )}
          <section ref={card} class="holder-card attempt" aria-label="Attempt" tabIndex={-1}>
            <AttemptFacts job={job} attempt={selected} />
          </section>
          <RunTable attempts={runs.attempts} selected={selected} onSelect={select} />
        </>
      )}
    </section>
  );
}
