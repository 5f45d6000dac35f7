import type { ClientRow } from '@lockstep/admin/api';
import { addressOf, joinNames, namesOf } from '../../text/client.ts';
import { formatBytes, formatCount, plural } from '../../text/format.ts';
import { Badge } from '../../widgets/badge.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';
import type { Column } from '../../widgets/row-list.tsx';

export interface ListedClient {
  readonly id: string;
  readonly client: ClientRow;
}

/** Of the last minute. Any busy client waits for moments. */
const HELD_MS_MIN = 5000;

export const formatShare = (share: number): string => `${Math.round(100 * share)}%`;

export const CLIENT_COLUMNS: readonly Column<ListedClient>[] = [
  {
    name: 'name',
    title: 'Address',
    cell: ({ client }) => <ClippedText value={addressOf(client)} />,
  },
  { name: 'tag', title: 'Protocol', cell: ({ client }) => <ProtocolTag name={client.protocol} /> },
  {
    name: 'holder',
    title: 'Client',
    cell: ({ client }) => (
      <>
        {client.heldMs >= HELD_MS_MIN && <Badge tone="warning">held back</Badge>}
        <ClippedText
          value={
            client.closedConnections === undefined
              ? joinNames(namesOf(client))
              : plural(client.closedConnections, 'closed connection')
          }
        />
      </>
    ),
  },
  { name: 'count', title: 'Locks', cell: ({ client }) => formatCount(client.locks) },
  { name: 'count watches', title: 'Watches', cell: ({ client }) => formatCount(client.watches) },
  { name: 'count requests', title: 'Requests', cell: ({ client }) => formatCount(client.requests) },
  {
    name: 'count bytes',
    title: 'Bytes',
    cell: ({ client }) => formatBytes(client.bytesIn + client.bytesOut),
  },
  {
    name: 'share',
    title: 'Work',
    cell: ({ client }) => (
      <span class="countdown numeric">
        <span class="bar accent">
          <span style={{ transform: `scaleX(${client.share.toFixed(2)})` }} />
        </span>
        {formatShare(client.share)}
      </span>
    ),
  },
];
