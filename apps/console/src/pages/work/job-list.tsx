import type { WorkList } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { setParams, useRoute } from '../../state/route.ts';
import { formatCount } from '../../text/format.ts';
import { Choice } from '../../widgets/choice.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { JOB_COLUMNS } from './job-columns.tsx';
import { JOB_FILTERS } from './job-filters.ts';

interface Props {
  readonly work: WorkList | undefined;
  readonly placeholder: ComponentChildren;
}

export function JobList({ work, placeholder }: Props): VNode {
  const { q = '', state, name } = useRoute().params;
  const chosen = JOB_FILTERS.find(({ id }) => id === state) ?? JOB_FILTERS[0]!;
  const { options, rows } = useMemo(() => {
    const isFound = searchFor(q);
    const { jobs = [], now = 0 } = work ?? {};
    const found = jobs.filter(
      ({ name, holder, instances }) =>
        q === '' || isFound([name, holder?.owner, ...instances.map(({ owner }) => owner)]),
    );
    return {
      options: JOB_FILTERS.flatMap(({ id, text, matches }) => {
        const { length } = found.filter(matches);
        const isOffered = length > 0 || [undefined, 'problems', chosen.id].includes(id);
        return isOffered ? [[id, `${text} ${formatCount(length)}`] as const] : [];
      }),
      rows: found.filter(chosen.matches).map((job) => ({ id: job.name, job, now })),
    };
  }, [work, q, chosen]);
  return (
    <>
      {work !== undefined && work.jobs.length > 0 && (
        <div class="states">
          <Choice
            label="State"
            options={options}
            value={chosen.id}
            onChange={(id) => setParams({ state: id })}
          />
        </div>
      )}
      <RowList
        name="jobs"
        columns={JOB_COLUMNS}
        rows={rows}
        selectedId={name}
        filterKey={`${state} ${q}`}
        placeholder={placeholder}
        onOpen={({ id }) => setParams({ name: id, run: undefined }, 'push')}
      />
    </>
  );
}
