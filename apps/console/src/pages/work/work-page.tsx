import type { WorkList } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { sharesOf } from '../../state/shares.ts';
import { Choice } from '../../widgets/choice.tsx';
import { Command } from '../../widgets/command.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { DrainDialog } from './drain-dialogs.tsx';
import { DrainList } from './drain-list.tsx';
import { GroupPanel } from './group-panel.tsx';
import { JobList } from './job-list.tsx';
import { JobPanel } from './job-panel.tsx';
import { ShareList } from './share-list.tsx';
import { ShowDialog, WorkButton } from './work-dialog.tsx';

const REFRESH_MS = 2000;

const KINDS = [
  [undefined, 'Jobs'],
  ['groups', 'Groups'],
  ['drains', 'Drains'],
] as const;

const NONE = {
  jobs: (
    <Empty icon="play" title="No scheduled job">
      <p>A job runs once for each due time, on one of all instances.</p>
      <Command text="lockstep schedule --every 1h report -- ./report.sh" />
    </Empty>
  ),
  groups: (
    <Empty icon="play" title="No group">
      <p>A group spreads partitions over the instances that are alive.</p>
    </Empty>
  ),
  drains: (
    <Empty icon="client" title="Nothing is drained">
      <p>A drained instance or host gets no runs and no partitions until you let it back.</p>
    </Empty>
  ),
};

const showKind = (show: string | undefined): void =>
  setParams({ show, name: undefined, run: undefined, holder: undefined, state: undefined });

export function WorkPage(): VNode {
  const { q = '', show, name } = useRoute().params;
  const kind = show === 'groups' || show === 'drains' ? show : 'jobs';
  const [dialog, setDialog] = useState<VNode>();
  const [version, setVersion] = useState(0);
  const refresh = { everyMs: REFRESH_MS, version };
  const { data, error } = useResource<WorkList>(`work?only=${kind}`, refresh);
  const shares = useMemo(() => data?.groups.flatMap(sharesOf) ?? [], [data]);
  const drains = data?.drains.filter(({ who, prefix }) => searchFor(q)([who, prefix])) ?? [];
  const showDialog = (next: VNode | undefined): void => {
    setDialog(next);
    if (next === undefined) setVersion((count) => count + 1);
  };

  let placeholder: VNode | false = <Empty icon="search" title="Nothing matches" />;
  if (data === undefined) placeholder = !error && <Loading what={kind} />;
  else if (data[kind].length === 0) placeholder = NONE[kind];
  let panel: VNode | undefined;
  if (name !== undefined && kind === 'jobs')
    panel = <JobPanel key={name} name={name} version={version} />;
  else if (name !== undefined && kind === 'groups' && data)
    panel = <GroupPanel key={name} name={name} shares={shares} />;
  return (
    <ShowDialog.Provider value={showDialog}>
      <div
        class={`page split work-page${panel ? ' has-panel' : ''}${data && error ? ' stale' : ''}`}
      >
        <div class="list">
          <header class="page-header">
            <h1>Jobs and groups</h1>
          </header>
          <div class="toolbar">
            <SearchBox label="Name or instance" />
            <Choice<string | undefined>
              label="Kind"
              options={KINDS}
              value={kind === 'jobs' ? undefined : kind}
              onChange={showKind}
            />
            {kind === 'drains' && <WorkButton dialog={<DrainDialog />}>Drain…</WorkButton>}
          </div>
          {error && <Failure error={error} />}
          {kind === 'jobs' && <JobList work={data} placeholder={placeholder} />}
          {kind === 'groups' && <ShareList shares={shares} placeholder={placeholder} />}
          {kind === 'drains' &&
            (drains.length > 0 ? (
              <DrainList drains={drains} />
            ) : (
              <div class="card rows">{placeholder}</div>
            ))}
        </div>
        {panel}
      </div>
      {dialog}
    </ShowDialog.Provider>
  );
}
