import type { GroupView, JobView, WorkList } from '@lockstep/admin/api';
import { askAny, pathWith } from '../../client/admin-client.ts';

export interface WorkFlags {
  readonly admin: readonly string[];
  readonly json?: true;
  readonly reason?: string;
}

/** A member of 0.11.0 answers without `now`, and without most of what the commands show. */
export async function askForWork(
  admin: readonly string[],
  query: Readonly<Record<string, string | undefined>>,
): Promise<WorkList> {
  const list = await askAny<WorkList>(admin, pathWith('/api/work', query));
  if (list.now !== undefined) return list;
  throw new Error('the member runs an older version; use its own `lockstep`, or upgrade it');
}

export interface NamedWork {
  readonly job?: JobView | undefined;
  readonly group?: GroupView | undefined;
}

/** For the commands about locks, which must work even if this question fails. */
export async function workNamed(admin: readonly string[], name: string): Promise<NamedWork> {
  const list = await askForWork(admin, { prefix: name, name }).catch(() => undefined);
  return { job: list?.jobs[0], group: list?.groups[0] };
}

/** The libraries of 0.11.0 run a job under another lock than its name. */
export function formerLockOf({ job }: NamedWork): string | undefined {
  return job?.isOld || job?.instances.some(({ isOld }) => isOld)
    ? `${job.name}.job/run`
    : undefined;
}
