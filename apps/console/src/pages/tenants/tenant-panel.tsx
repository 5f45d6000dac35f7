import type { TenantView } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { linkTo } from '../../state/route.ts';
import { formatCount } from '../../text/format.ts';
import { Panel } from '../../widgets/panel.tsx';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';
import { Text } from '../../widgets/text.tsx';
import { usageText } from './tenant-columns.tsx';

interface Props {
  readonly tenant: TenantView;
  readonly onClose: () => void;
}

export function TenantPanel({ tenant, onClose }: Props): VNode {
  const { name, prefixes, secrets, certificates } = tenant;
  return (
    <Panel kind="Tenant" name={name} onClose={onClose}>
      <dl class="pairs">
        <dt>Data</dt>
        <dd>{usageText(tenant)}</dd>
        <dt>Leases</dt>
        <dd>
          {formatCount(tenant.leases)} of {formatCount(tenant.leasesMax)}
        </dd>
        <dt>At each member</dt>
        <dd>
          up to {formatCount(tenant.connectionsMax)} connections and{' '}
          {formatCount(tenant.watchesMax)} watches
        </dd>
        <dt>Redis database</dt>
        <dd>{tenant.redisDatabase ?? 'shared'}</dd>
        <dt>Secrets</dt>
        <dd>{formatCount(secrets.length)}</dd>
        <dt>Certificates</dt>
        <dd>
          <Text value={certificates.join(', ') || 'none'} />
        </dd>
      </dl>
      <section>
        <div class="section-header">
          <h3>Prefixes</h3>
          <a href={linkTo('clients', { q: name })}>Its clients</a>
        </div>
        <dl class="pairs">
          {prefixes.flatMap(({ protocol, prefix, readOnly }, at) => [
            <dt key={at}>
              <ProtocolTag name={protocol} />
            </dt>,
            <dd key={`${at} prefix`}>
              <a class="mono" href={linkTo('keys', { protocol, q: prefix })}>
                <Text value={prefix} />
              </a>
              {readOnly && <span class="muted"> read only</span>}
            </dd>,
          ])}
        </dl>
      </section>
    </Panel>
  );
}
