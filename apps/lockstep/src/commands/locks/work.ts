import type { GroupView, JobView, WorkList } from '@lockstep/admin/api';
import { rangesText, scheduleText } from '@lockstep/model/names';
import { askAny, pathWith } from '../../client/admin-client.ts';
import { printJson } from '../../client/output.ts';
import { type Cell, cut, printTable, red, yellow } from '../../client/table.ts';

export async function printWork(
  kind: 'jobs' | 'groups',
  addresses: readonly string[],
  prefix: string | undefined,
  json: boolean,
): Promise<void> {
  const list = await askAny<WorkList>(addresses, pathWith('/api/work', { prefix }));
  if (json) printJson({ [kind]: list[kind] });
  else if (list[kind].length === 0) console.log(`there are no ${kind}`);
  else if (kind === 'jobs') {
    const titles = ['state', 'last run', 'outcome', cut('holder'), 'next'];
    printTable([cut('job'), cut('schedule'), ...titles], list.jobs.map(jobRow));
  } else {
    const titles = [cut('group'), cut('instance'), cut('value'), 'share', cut('partitions')];
    printTable(titles, list.groups.flatMap(groupRows));
  }
}

const utc = (at: number): string => new Date(at).toISOString().replace(/\.\d+/, '');

function jobRow({ name, schedule, state, last, holder, next }: JobView): Cell[] {
  const outcome = last?.outcome ?? '-';
  return [
    name,
    scheduleText(schedule),
    state === 'waiting' || state === 'running' ? state : yellow(state),
    last ? utc(last.due) : '-',
    last && outcome !== 'succeeded' ? red(`${outcome} on ${last.owner}`) : outcome,
    holder?.owner ?? '-',
    utc(next),
  ];
}

function groupRows({ name, partitions, instances, unheld }: GroupView): Cell[][] {
  const row = (who: Cell, value: string, share: readonly number[]): Cell[] => {
    return [name, who, value || '-', `${share.length} of ${partitions}`, rangesText(share) || '-'];
  };
  const rows = instances.map((one) => row(one.owner, one.value, one.partitions));
  return unheld.length === 0 ? rows : [...rows, row(red('no holder'), '', unheld)];
}
