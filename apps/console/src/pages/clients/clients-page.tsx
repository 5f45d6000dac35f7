import type { ClientList } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { formatCount } from '../../text/format.ts';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { ProtocolFilter } from '../../widgets/protocol-filter.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { CLIENT_COLUMNS, type ListedClient } from './client-columns.tsx';
import { ClientPanel } from './client-panel.tsx';
import { CloseDialog, type Closing } from './close-dialog.tsx';

const REFRESH_MS = 2000;
const LIMIT = 500;

const select = (client: string | undefined): void => setParams({ client }, 'push');

export function ClientsPage(): VNode {
  const { q = '', only, client: selectedId } = useRoute().params;
  const [closing, setClosing] = useState<Closing>();
  const [closings, setClosings] = useState(0);
  const path = withQuery('clients', {
    protocol: only,
    search: q.trim() || undefined,
    limit: LIMIT,
  });
  const { data, error } = useResource<ClientList>(path, { everyMs: REFRESH_MS, version: closings });
  const rows = (data?.clients ?? []).map((client): ListedClient => {
    const { id, member, protocol, host, tenant = '' } = client;
    return { id: id ?? `${member} ${protocol} ${host} ${tenant}`, client };
  });
  const selected = rows.find(({ id }) => id === selectedId)?.client;
  return (
    <div class={selected ? 'page split has-panel' : 'page split'}>
      <div class="list">
        <header class="page-header">
          <h1>Clients</h1>
          {data && (
            <p class="summary">
              <span>
                <b>{formatCount(data.total)}</b> in the last minute, the most costly first
              </span>
              {rows.length < data.total && (
                <span>
                  <b>{formatCount(rows.length)}</b> shown; search to find others
                </span>
              )}
            </p>
          )}
        </header>
        <div class="toolbar">
          <SearchBox label="Address, user, name or library" />
          <ProtocolFilter seen={['admin']} />
        </div>
        {error && <Failure error={error} />}
        <MissingMembers missing={data?.missing} />
        <RowList
          name="clients"
          columns={CLIENT_COLUMNS}
          rows={rows}
          selectedId={selectedId}
          filterKey={path}
          placeholder={
            data ? (
              <Empty icon="search" title="No client matches" />
            ) : (
              !error && <Loading what="clients" />
            )
          }
          onOpen={({ id }) => select(id)}
        />
      </div>
      {selected && (
        <ClientPanel
          key={selectedId}
          client={selected}
          onDisconnect={setClosing}
          onClose={() => select(undefined)}
        />
      )}
      {closing && (
        <CloseDialog
          {...closing}
          onClose={() => {
            setClosing(undefined);
            setClosings(closings + 1);
          }}
        />
      )}
    </div>
  );
}
