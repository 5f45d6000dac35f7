import type { GroupView, WorkList } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { Choice } from '../../widgets/choice.tsx';
import { Command } from '../../widgets/command.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { JOB_COLUMNS, SHARE_COLUMNS, type ShareRow } from './work-columns.tsx';

const REFRESH_MS = 2000;

const NO_JOBS = (
  <Empty icon="play" title="No scheduled job">
    <p>A job runs once for each due time, on one of all instances.</p>
    <Command text="lockstep schedule --every 1h report -- ./report.sh" />
  </Empty>
);
const NO_GROUPS = (
  <Empty icon="play" title="No group">
    <p>A group spreads partitions over the instances that are alive.</p>
  </Empty>
);

const sharesOf = (group: GroupView): ShareRow[] => [
  ...(group.unheld.length > 0 ? [{ id: group.name, group }] : []),
  ...group.instances.map((instance) => ({ id: `${group.name} ${instance.id}`, group, instance })),
];

export function WorkPage(): VNode {
  const { q = '', show } = useRoute().params;
  const { data, error } = useResource<WorkList>('work', { everyMs: REFRESH_MS });
  const search = q.trim();
  const isFound = searchFor(search);
  function placeholder(none: VNode): VNode | false {
    if (data === undefined) return !error && <Loading what="jobs and groups" />;
    return search === '' ? none : <Empty icon="search" title="Nothing matches" />;
  }
  const jobs = (data?.jobs ?? []).filter(({ name, holder }) => isFound([name, holder?.owner]));
  const shares = (data?.groups ?? [])
    .flatMap(sharesOf)
    .filter(({ group, instance }) => isFound([group.name, instance?.owner, instance?.value]));
  return (
    <div class="page">
      <header class="page-header">
        <h1>Jobs and groups</h1>
      </header>
      <div class="toolbar">
        <SearchBox label="Name or instance" />
        <Choice<string | undefined>
          label="Kind"
          options={[
            [undefined, 'Jobs'],
            ['groups', 'Groups'],
          ]}
          value={show}
          onChange={(next) => setParams({ show: next })}
        />
      </div>
      {error && <Failure error={error} />}
      {show === 'groups' ? (
        <RowList
          key="shares"
          name="shares"
          columns={SHARE_COLUMNS}
          rows={shares}
          filterKey={search}
          placeholder={placeholder(NO_GROUPS)}
        />
      ) : (
        <RowList
          key="jobs"
          name="jobs"
          columns={JOB_COLUMNS}
          rows={jobs.map((job) => ({ id: job.name, job }))}
          filterKey={search}
          placeholder={placeholder(NO_JOBS)}
        />
      )}
    </div>
  );
}
