import { type EtcdServerHandle, startEtcdServer } from '@lockstep/adapter-etcd';
import {
  ClusterMonitor,
  clusterMetrics,
  Instruments,
  LockMonitor,
  lockMetrics,
  Metrics,
  protocolMetrics,
  tenantMetrics,
  WorkMonitor,
} from '@lockstep/admin';
import type { Replica } from '@lockstep/replica';
import { workSourceOf } from 'lockstep/dist/adapters/work.js';
import { nodeClock, nodeRandom, nodeScheduler } from 'lockstep/dist/member/node-ports.js';
import { code, type Page, table } from './markdown.ts';

const AS_IN_ETCD = 'As in etcd.';

export async function metricsPage(replica: Replica): Promise<Page> {
  return {
    file: 'metrics.md',
    source: 'the /metrics output of packages/admin and packages/adapter-etcd',
    blocks: [
      '# Metrics',
      'See [Monitoring](../operations/monitoring.md) for alerts, and\n' +
        '[ZooKeeper ' +
        'compatibility](../compatibility/zookeeper.md#monitoring) for the ZooKeeper series.',
      '## Admin port and etcd port',
      'Both also serve the standard `process_*` and `nodejs_*` series.',
      seriesTable(await scrapeAdminPort(replica)),
      '## Admin port only',
      'These [name tenants, jobs or groups](../operations/monitoring.md#tenants), so not every\n' +
        'caller gets them. At most 200 jobs and 200 groups have series, the troubled ones first.',
      seriesTable(await scrapeTenants(replica)),
      '## etcd port only',
      seriesTable(await scrapeEtcdPort(replica)),
    ],
  };
}

/** Leaves out the runtime's series, which differ by platform and Node.js version. */
function seriesTable(text: string): string {
  const rows = [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)$/gm)]
    .filter(([, name]) => !/^(process|nodejs)_/.test(name!))
    .map(([, name, help, type]) => [code(name!), type!, help === name ? AS_IN_ETCD : help!])
    .sort(([a], [b]) => (a! < b! ? -1 : 1));
  if (rows.length === 0) throw new Error(`found no metrics in: ${text.slice(0, 200)}`);
  if (rows.every(([, , help]) => help === AS_IN_ETCD)) {
    const list = rows.map(([name]) => `- ${name}`).join('\n');
    return `These have the same types and meanings as in etcd:\n\n${list}`;
  }
  return table(['Metric', 'Type', 'Description'], rows);
}

async function scrapeAdminPort(replica: Replica): Promise<string> {
  const metrics = new Metrics(replica, new Instruments());
  const monitor = new ClusterMonitor({ replica, clock: nodeClock });
  metrics.include([
    ...protocolMetrics(replica, []),
    ...clusterMetrics(monitor, '.'),
    ...lockMetrics(new LockMonitor(replica, [])),
    ...new WorkMonitor(workSourceOf(replica), nodeClock, console.error).metrics(),
  ]);
  return metrics.text().finally(() => monitor.close());
}

async function scrapeTenants(replica: Replica): Promise<string> {
  const metrics = new Metrics(replica);
  metrics.includeAboutTenants(tenantMetrics(replica, nodeClock));
  metrics.includeAboutTenants(
    new WorkMonitor(workSourceOf(replica), nodeClock, console.error).namedMetrics(),
  );
  return (await metrics.textWithTenants()).replace(
    /^# HELP (?!lockstep_(tenant|job|group)_).*$/gm,
    '',
  );
}

async function scrapeEtcdPort(replica: Replica): Promise<string> {
  const ports = { clock: nodeClock, random: nodeRandom, scheduler: nodeScheduler };
  const server = await new Promise<EtcdServerHandle>((resolve, reject) =>
    startEtcdServer(
      {
        replica,
        ports,
        address: '127.0.0.1:0',
        settings: { timesCalls: true },
        metrics: (done) => done(undefined, ''),
      },
      (error, opened) => (opened === undefined ? reject(error) : resolve(opened)),
    ),
  );
  try {
    const response = await fetch(`http://127.0.0.1:${server.port}/metrics`);
    return await response.text();
  } finally {
    await new Promise<void>((resolve) => server.close(resolve));
  }
}
