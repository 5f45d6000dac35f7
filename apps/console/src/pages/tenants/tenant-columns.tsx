import type { TenantView } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { formatBytes, formatCount } from '../../text/format.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import type { Column } from '../../widgets/row-list.tsx';

export interface TenantRow {
  readonly id: string;
  readonly tenant: TenantView;
}

/** As for the alarm `tenant-quota`. */
const NEARLY_FULL = 0.9;

export const shareOf = ({ usedBytes, quotaBytes }: TenantView): number =>
  quotaBytes === 0 ? 0 : usedBytes / quotaBytes;

export function usageText({ usedBytes, quotaBytes, counting }: TenantView): string {
  const used = `${counting ? 'at least ' : ''}${formatBytes(usedBytes)}`;
  return quotaBytes === 0 ? `${used}, no quota` : `${used} of ${formatBytes(quotaBytes)}`;
}

function Usage({ tenant }: { readonly tenant: TenantView }): VNode {
  const share = shareOf(tenant);
  return (
    <span class="countdown numeric">
      <span class={`bar ${share >= NEARLY_FULL ? 'warning' : 'accent'}`}>
        <span style={{ transform: `scaleX(${Math.min(1, share).toFixed(2)})` }} />
      </span>
      {usageText(tenant)}
    </span>
  );
}

export const TENANT_COLUMNS: readonly Column<TenantRow>[] = [
  { name: 'name', title: 'Name', cell: ({ tenant }) => <ClippedText value={tenant.name} /> },
  {
    name: 'holder',
    title: 'Prefixes',
    cell: ({ tenant }) => (
      <ClippedText value={[...new Set(tenant.prefixes.map(({ prefix }) => prefix))].join('  ')} />
    ),
  },
  { name: 'owned', title: 'Leases', cell: ({ tenant }) => formatCount(tenant.leases) },
  { name: 'usage', title: 'Quota', cell: ({ tenant }) => <Usage tenant={tenant} /> },
];
