import type { VNode } from 'preact';
import { live, useCluster } from '../../state/live.ts';
import { useStore } from '../../state/store.ts';
import type { Tone } from '../../widgets/badge.tsx';
import { Loading } from '../../widgets/placeholder.tsx';
import { Text } from '../../widgets/text.tsx';
import { Alarms } from './alarms.tsx';
import { BackupLine } from './backup-line.tsx';
import { Members } from './members.tsx';
import { TrafficPlots } from './traffic-plots.tsx';

export function ClusterPage(): VNode {
  const cluster = useCluster();
  const isOld = useStore(live.connection).value === 'disconnected';
  if (cluster === undefined) return <Loading what="the cluster" />;
  const { members, quorum, leader } = cluster;
  const reachable = members.filter((member) => member.reachable).length;
  const pastQuorum = quorum ? 'present' : 'lost';
  const tile = (title: string, tone: Tone | undefined, value: string, note?: string): VNode => (
    <div class="card">
      <dt>{title}</dt>
      <dd class={isOld ? 'neutral' : tone}>
        {isOld ? 'unknown' : <Text value={value} />}
        {(isOld || note) && <small>{isOld ? <Text value={`was ${value}`} /> : note}</small>}
      </dd>
    </div>
  );
  return (
    <div class="page scrolling">
      <header class="page-header">
        <h1>Cluster</h1>
        <p class="summary">
          <span>
            ID <b class="mono">{cluster.clusterId}</b>
          </span>
          {cluster.backup && <BackupLine backup={cluster.backup} at={cluster.at} />}
        </p>
      </header>
      <dl class="tiles">
        {tile(
          'Leader',
          leader === undefined ? 'error' : undefined,
          leader ?? 'none',
          `term ${cluster.term}`,
        )}
        {tile('Quorum', quorum ? 'good' : 'error', isOld ? pastQuorum : quorum ? 'Yes' : 'Lost')}
        {tile(
          'Reachable members',
          reachable < members.length ? 'warning' : undefined,
          `${reachable} of ${members.length}`,
        )}
        {tile('Revision', undefined, String(cluster.revision))}
      </dl>
      <Alarms alarms={cluster.alarms} />
      <Members cluster={cluster} isOld={isOld} />
      <TrafficPlots />
    </div>
  );
}
