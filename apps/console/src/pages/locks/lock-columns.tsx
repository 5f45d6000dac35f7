import type { LockOrder, LockRow } from '../../state/lock-table.ts';
import { setParams } from '../../state/route.ts';
import { whoText } from '../../text/client.ts';
import { formatCount, formatDuration } from '../../text/format.ts';
import { Badge } from '../../widgets/badge.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { Countdown } from '../../widgets/countdown.tsx';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';
import type { Column } from '../../widgets/row-list.tsx';

export function lockColumns(order: LockOrder): Column<LockRow>[] {
  const sortBy = (sort: LockOrder): NonNullable<Column<LockRow>['sort']> => ({
    direction: sort === 'waiters' ? 'descending' : 'ascending',
    isActive: sort === order,
    activate: () => setParams({ sort }),
  });
  return [
    {
      name: 'name',
      title: 'Name',
      sort: sortBy('name'),
      cell: ({ lock }) => <ClippedText value={lock.name} />,
    },
    { name: 'tag', title: 'Protocol', cell: ({ lock }) => <ProtocolTag name={lock.protocol} /> },
    {
      name: 'holder',
      title: 'Holder',
      cell: ({ lock }) =>
        lock.closed ? (
          <Badge tone="warning">lock delay</Badge>
        ) : lock.token === 0 ? (
          <Badge tone="warning">no holder</Badge>
        ) : (
          <span class="two-lines">
            {whoText(lock) !== '' && <ClippedText value={whoText(lock)} />}
            <ClippedText value={lock.holder} />
          </span>
        ),
    },
    { name: 'token', title: 'Token', sort: sortBy('token'), cell: ({ lock }) => lock.token || '' },
    {
      name: 'held',
      title: 'Held for',
      cell: ({ lock }) =>
        lock.heldMs === undefined ? <span class="muted none">–</span> : formatDuration(lock.heldMs),
    },
    {
      name: 'lease',
      title: 'Lease',
      cell: ({ lock, receivedAt, longestLeaseMs }) =>
        lock.leaseMsLeft === undefined ? (
          <span class="muted">{lock.token !== 0 && 'no expiry'}</span>
        ) : (
          <Countdown msLeft={lock.leaseMsLeft} receivedAt={receivedAt} fullMs={longestLeaseMs} />
        ),
    },
    {
      name: 'waiters',
      title: 'Waiters',
      sort: sortBy('waiters'),
      cell: ({ lock }) =>
        lock.waiters > 0 ? (
          <Badge tone="warning">{formatCount(lock.waiters)} waiting</Badge>
        ) : (
          <span class="muted none">0</span>
        ),
    },
  ];
}
