import type { VNode } from 'preact';
import { useCluster } from '../../state/live.ts';
import { Loading } from '../../widgets/placeholder.tsx';
import { Text } from '../../widgets/text.tsx';
import { Alarms } from './alarms.tsx';
import { BackupLine } from './backup-line.tsx';
import { Members } from './members.tsx';
import { TrafficPlots } from './traffic-plots.tsx';

export function ClusterPage(): VNode {
  const cluster = useCluster();
  if (cluster === undefined) return <Loading what="the cluster" />;
  const { members, quorum } = cluster;
  const reachable = members.filter((member) => member.reachable).length;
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
        <div class="card">
          <dt>Leader</dt>
          <dd class={cluster.leader === undefined ? 'error' : undefined}>
            <Text value={cluster.leader ?? 'none'} />
            <small>term {cluster.term}</small>
          </dd>
        </div>
        <div class="card">
          <dt>Quorum</dt>
          <dd class={quorum ? 'good' : 'error'}>{quorum ? 'Yes' : 'Lost'}</dd>
        </div>
        <div class="card">
          <dt>Reachable members</dt>
          <dd class={reachable < members.length ? 'warning' : undefined}>
            {reachable} of {members.length}
          </dd>
        </div>
        <div class="card">
          <dt>Revision</dt>
          <dd>{cluster.revision}</dd>
        </div>
      </dl>
      <Alarms alarms={cluster.alarms} />
      <Members cluster={cluster} />
      <TrafficPlots />
    </div>
  );
}
