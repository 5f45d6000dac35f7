// A restored job may have run after the backup was made, so the controller skips those times.
import { workIndexOf, workKeysOf } from '@lockstep/adapter-etcd';
import { utc } from '@lockstep/admin';
import {
  type Gap,
  gapAfterRestore,
  jobRecordOf,
  kindOf,
  nameOf,
  PART,
  storedSchedule,
  timesIn,
} from '@lockstep/controller';
import { abbreviated, shownName } from '@lockstep/model/names';
import { keyText } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';

const JOBS_SHOWN = 20;
const TIMES_SHOWN = 3;

export interface SkippedRuns extends Gap {
  readonly name: string;
  readonly schedule: string;
}

/** Each gap goes on growing until the restored cluster has started. */
export function skippedRuns(state: StateView, wallMs: number): SkippedRuns[] {
  const keys = workKeysOf(state);
  return [...workIndexOf(state).folders()].sort().flatMap((folder) => {
    const stored = kindOf(folder) === 'job' ? keys.get(folder + PART.record) : undefined;
    const record = stored && jobRecordOf(stored.value);
    const gap = record && gapAfterRestore(record, wallMs);
    return gap ? { name: keyText(nameOf(folder)), schedule: record.schedule, ...gap } : [];
  });
}

function lineOf(job: SkippedRuns): string {
  const schedule = storedSchedule(job.schedule);
  const later = schedule ? timesIn(schedule, { from: job.from + 1, to: job.to }) : [].values();
  const times = [job.from, ...later.take(TIMES_SHOWN)].map(utc);
  const rest = times.length > TIMES_SHOWN ? `, and so on until ${utc(job.to)}` : '';
  return `  ${shownName(abbreviated(job.name))}: ${times.slice(0, TIMES_SHOWN).join(', ')}${rest}`;
}

export function describeSkippedRuns(jobs: readonly SkippedRuns[]): string[] {
  if (jobs.length === 0) return [];
  const hidden = jobs.length - JOBS_SHOWN;
  return [
    'These jobs were due since the backup, and may have run:',
    ...jobs.slice(0, JOBS_SHOWN).map(lineOf),
    ...(hidden > 0 ? [`  and ${hidden} more jobs`] : []),
    'These times, and any others until the cluster starts, run only on `lockstep jobs run`.',
    'Once it has started, `lockstep doctor` prints that command.',
  ];
}
