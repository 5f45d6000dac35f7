import { searchFor } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { setParams, useRoute } from '../../state/route.ts';
import type { Share } from '../../state/shares.ts';
import { formatCount } from '../../text/format.ts';
import { partitionsText } from '../../text/work.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { type Column, RowList } from '../../widgets/row-list.tsx';
import { INSTANCE_STATES, type Look, StateBadge } from './badges.tsx';

const RANGES_MAX = 12;

export function lookOfShare({ owner, instance }: Share): Look {
  if (instance) return INSTANCE_STATES[instance.state];
  return owner === undefined ? ['error', 'warning', 'no holder'] : ['warning', 'undo', 'leaving'];
}

function Marks({ leaving, awaited, instance }: Share): VNode {
  const moving = leaving.reduce((sum, { partitions }) => sum + partitions.length, 0);
  const mark = (count: number, [tone, icon, text]: Look): VNode | false =>
    count > 0 && <StateBadge look={[tone, icon, `${formatCount(count)} ${text}`]} />;
  return (
    <>
      {mark(instance?.failing.length ?? 0, ['error', 'close', 'failing'])}
      {mark(moving, ['warning', 'right', 'to move'])}
      {mark(awaited.length, ['neutral', 'clock', 'to come'])}
    </>
  );
}

const COLUMNS: readonly Column<Share>[] = [
  { name: 'name', title: 'Group', cell: ({ group }) => <ClippedText value={group.name} /> },
  {
    name: 'holder',
    title: 'Holder',
    cell: ({ owner, instance }) => (
      <span class="stack">
        <ClippedText value={owner ?? 'nobody'} />
        {instance?.value && <ClippedText value={instance.value} />}
      </span>
    ),
  },
  {
    name: 'state',
    title: 'State',
    cell: (share) => (
      <span class="stack">
        <StateBadge look={lookOfShare(share)} />
        {share.instance?.error && <ClippedText value={share.instance.error} />}
      </span>
    ),
  },
  {
    name: 'partitions',
    title: 'Partitions',
    cell: (share) => (
      <span class="stack">
        <span class="with-note numeric">
          {formatCount(share.held.length)} of {formatCount(share.group.partitions)}
          <Marks {...share} />
        </span>
        {share.held.length > 0 && <ClippedText value={partitionsText(share.held, RANGES_MAX)} />}
      </span>
    ),
  },
];

interface Props {
  readonly shares: readonly Share[];
  readonly placeholder: ComponentChildren;
}

export function ShareList({ shares, placeholder }: Props): VNode {
  const { q = '', name, holder } = useRoute().params;
  const isFound = searchFor(q);
  return (
    <RowList
      name="shares"
      columns={COLUMNS}
      rows={shares.filter(({ group, owner, instance }) =>
        isFound([group.name, owner, instance?.value, instance?.name]),
      )}
      selectedId={name && `${name} ${holder ?? ''}`}
      filterKey={q}
      placeholder={placeholder}
      onOpen={({ id, group }) =>
        setParams(
          { name: group.name, holder: id.slice(group.name.length + 1) || undefined },
          'push',
        )
      }
    />
  );
}
