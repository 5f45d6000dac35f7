import type { TenantList } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { access } from '../../state/access.ts';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { useStore } from '../../state/store.ts';
import { formatBytes, formatCount } from '../../text/format.ts';
import { Command } from '../../widgets/command.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { shareOf, TENANT_COLUMNS } from './tenant-columns.tsx';
import { TenantPanel } from './tenant-panel.tsx';

const REFRESH_MS = 2000;

const select = (name: string | undefined): void => setParams({ name }, 'push');

export function TenantsPage(): VNode {
  const { q = '', name } = useRoute().params;
  const isTenant = useStore(access).value?.tenant !== undefined;
  const { data, error } = useResource<TenantList>('tenants', { everyMs: REFRESH_MS });
  const all = data?.tenants ?? [];
  const search = q.trim();
  const isFound = searchFor(search);
  const rows = all
    .filter((one) => isFound([one.name, ...one.prefixes.map(({ prefix }) => prefix)]))
    .sort((a, b) => shareOf(b) - shareOf(a))
    .map((tenant) => ({ id: tenant.name, tenant }));
  const selected = all.find((one) => one.name === name);
  const empty =
    all.length > 0 ? (
      <Empty icon="search" title="No tenant matches" />
    ) : (
      <Empty icon="tenant" title="No tenants">
        <p>A tenant has one secret and one quota for all protocols.</p>
        <Command text="lockstep tenant add NAME --quota 100MiB" />
      </Empty>
    );
  return (
    <div class={selected ? 'page split has-panel' : 'page split'}>
      <div class="list">
        <header class="page-header">
          <h1>Tenants</h1>
          {data && !isTenant && (
            <p class="summary">
              <span>
                <b>{formatCount(all.length)}</b> in all
              </span>
              <span>
                <b>{formatBytes(data.reservedBytes)}</b>
                {data.capacityBytes !== null && ` of ${formatBytes(data.capacityBytes)}`} reserved
                by quotas
              </span>
            </p>
          )}
        </header>
        <div class="toolbar">
          <SearchBox label="Name or prefix" />
        </div>
        {error && <Failure error={error} />}
        {data?.authEnabled === false && all.length > 0 && (
          <div class="notice warning">
            <Icon name="warning" />
            <p>
              <strong>Clients need not log in.</strong> Until an administrator runs{' '}
              <code>lockstep auth enable</code>, a client without a secret can reach every tenant's
              data.
            </p>
          </div>
        )}
        <RowList
          name="tenants"
          columns={TENANT_COLUMNS}
          rows={rows}
          selectedId={name}
          filterKey={search}
          placeholder={data ? empty : !error && <Loading what="tenants" />}
          onOpen={({ id }) => select(id)}
        />
      </div>
      {selected && <TenantPanel key={name} tenant={selected} onClose={() => select(undefined)} />}
    </div>
  );
}
