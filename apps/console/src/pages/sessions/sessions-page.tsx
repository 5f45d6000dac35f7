import type { LeaseList } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { useRoute } from '../../state/route.ts';
import { whoParts } from '../../text/client.ts';
import { formatCount } from '../../text/format.ts';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { ProtocolFilter } from '../../widgets/protocol-filter.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { type LeaseRow, leaseColumns } from './lease-columns.tsx';

const REFRESH_MS = 1500;
/** Leases loaded without a search. A search loads all of them. */
const LIMIT = 2000;

export function SessionsPage(): VNode {
  const { q = '', only } = useRoute().params;
  const search = q.trim();
  const isFound = searchFor(search);
  const path = withQuery('leases', { protocol: only, limit: search === '' ? LIMIT : undefined });
  const { data, error, receivedAt } = useResource<LeaseList>(path, { everyMs: REFRESH_MS });
  const rows = useMemo(
    (): LeaseRow[] =>
      (data?.leases ?? [])
        .filter((lease) => isFound([lease.id, ...whoParts(lease)]))
        .map((lease) => ({ id: `${lease.protocol} ${lease.id}`, lease })),
    [data, search],
  );
  const empty =
    search === '' ? (
      <Empty icon="clock" title="No session or lease">
        <p>Clients open them so that their locks and keys end when they stop.</p>
      </Empty>
    ) : (
      <Empty icon="search" title="No session or lease matches" />
    );
  return (
    <div class="page">
      <header class="page-header">
        <h1>Sessions and leases</h1>
        {data && (
          <p class="summary">
            <span>
              <b>{formatCount(data.total)}</b> open
            </span>
            {rows.length < data.total && (
              <span>
                <b>{formatCount(rows.length)}</b> shown{search === '' && '; search to find others'}
              </span>
            )}
          </p>
        )}
      </header>
      <div class="toolbar">
        <SearchBox label="Session or lease ID, or client" />
        <ProtocolFilter />
      </div>
      {error && <Failure error={error} />}
      <MissingMembers missing={data?.missing} />
      <RowList
        name="leases"
        columns={leaseColumns(receivedAt)}
        rows={rows}
        filterKey={`${only} ${search}`}
        placeholder={data ? empty : !error && <Loading what="sessions and leases" />}
      />
    </div>
  );
}
