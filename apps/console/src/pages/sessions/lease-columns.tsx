import type { Lease } from '@lockstep/admin/api';
import { whoText } from '../../text/client.ts';
import { formatCountdown, plural } from '../../text/format.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { Countdown } from '../../widgets/countdown.tsx';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';
import type { Column } from '../../widgets/row-list.tsx';

export interface LeaseRow {
  readonly id: string;
  readonly lease: Lease;
}

export const leaseColumns = (receivedAt: number): Column<LeaseRow>[] => [
  { name: 'name', title: 'ID', cell: ({ lease }) => <ClippedText value={lease.id} /> },
  { name: 'tag', title: 'Protocol', cell: ({ lease }) => <ProtocolTag name={lease.protocol} /> },
  { name: 'kind', title: 'Kind', cell: ({ lease }) => lease.kind },
  { name: 'holder', title: 'Client', cell: ({ lease }) => <ClippedText value={whoText(lease)} /> },
  { name: 'ttl', title: 'TTL', cell: ({ lease }) => formatCountdown(lease.ttlMs) },
  {
    name: 'lease',
    title: 'Time left',
    cell: ({ lease }) => (
      <Countdown msLeft={lease.msLeft} receivedAt={receivedAt} fullMs={lease.ttlMs} />
    ),
  },
  { name: 'owned', title: 'Ends with it', cell: ({ lease }) => plural(lease.keys, 'key') },
];
