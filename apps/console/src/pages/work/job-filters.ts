import type { JobView } from '@lockstep/admin/api';
import { JOB_STATES } from './badges.tsx';

interface Filter {
  /** Its name in the URL. */
  readonly id: string | undefined;
  readonly text: string;
  readonly matches: (job: JobView) => boolean;
}

export const hasFailed = ({ last }: JobView): boolean =>
  last?.outcome === 'failed' || last?.outcome === 'abandoned';

function hasProblem(job: JobView): boolean {
  const [tone] = JOB_STATES[job.state];
  return tone === 'warning' || tone === 'error' || hasFailed(job) || job.gap !== undefined;
}

export const JOB_FILTERS: readonly Filter[] = [
  { id: undefined, text: 'all', matches: () => true },
  { id: 'problems', text: 'problems', matches: hasProblem },
  { id: 'failed', text: 'last run failed', matches: hasFailed },
  ...Object.entries(JOB_STATES).map(([id, [, , text]]) => ({
    id,
    text,
    // A paused job has the state of its run while that goes on.
    matches: ({ state, paused }: JobView) => state === id || (id === 'paused' && !!paused),
  })),
];
