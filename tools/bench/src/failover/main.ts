// The longest pause in writes when the leader fails. Three clusters stay up and take turns.
import { parseArgs } from 'node:util';
import { format, line, median } from '../headline/table.ts';
import { countOf, existingPath, text } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { BASELINES, startLockstep } from '../sides.ts';
import { type Cluster, type Pause, runTrial, warmUp } from './trial.ts';
import { INTERVAL_MS } from './writers.ts';

const USAGE = `npm run bench -- failover [options]
  --trials N      for each signal and cluster (default 5)
  --against FILE  another build's apps/lockstep/dist/main.js, instead of etcd and ZooKeeper`;

const SIGNALS = ['SIGTERM', 'SIGKILL', 'SIGSTOP'] as const;
const COLUMNS = [
  { title: 'Lockstep, etcd client', server: 'lockstep', protocol: 'etcd' },
  { title: 'etcd', server: 'etcd', protocol: 'etcd' },
  { title: 'Other build, etcd client', server: 'other build', protocol: 'etcd' },
  { title: 'Lockstep, ZooKeeper client', server: 'lockstep', protocol: 'zookeeper' },
  { title: 'ZooKeeper', server: 'zookeeper', protocol: 'zookeeper' },
  { title: 'Other build, ZooKeeper client', server: 'other build', protocol: 'zookeeper' },
];

type Sample = Pause & { readonly server: string; readonly signal: string };

async function measure(trials: number, against?: string): Promise<Sample[]> {
  const clusters: Cluster[] = [];
  const samples: Sample[] = [];
  try {
    if (against === undefined) {
      clusters.push({ side: await BASELINES.etcd(), protocols: ['etcd'] });
      clusters.push({ side: await BASELINES.zookeeper(), protocols: ['zookeeper'] });
    } else {
      const side = { ...(await startLockstep({ main: against })), name: 'other build' };
      clusters.push({ side, protocols: ['etcd', 'zookeeper'] });
    }
    clusters.push({ side: await startLockstep(), protocols: ['etcd', 'zookeeper'] });
    for (const cluster of clusters) await warmUp(cluster);
    for (let trial = 1; trial <= trials; trial++) {
      for (const signal of SIGNALS) {
        for (const cluster of clusters) {
          const server = cluster.side.name;
          const pauses = await runTrial(cluster, signal, trial % 2);
          samples.push(...pauses.map((pause) => ({ ...pause, server, signal })));
          const figures = pauses.map(({ ms }) => format(ms, 0)).join(' and ');
          console.error(`trial ${trial}, ${signal}, ${server}: ${figures} ms`);
        }
      }
    }
    return samples;
  } finally {
    await Promise.all(clusters.map(({ side }) => side.stop()));
  }
}

const columnsOf = (samples: readonly Sample[]) =>
  COLUMNS.filter(({ server }) => samples.some((sample) => sample.server === server));

function row(title: string, samples: readonly Sample[], figure: 'ms' | 'beforeMs'): string {
  const cells = columnsOf(samples).map(({ server, protocol }) => {
    const values = samples
      .filter((sample) => sample.server === server && sample.protocol === protocol)
      .map((sample) => sample[figure]);
    return `${format(median(values), 0)} (${format(Math.max(...values), 0)})`;
  });
  return line([title, ...cells]);
}

function printTable(samples: readonly Sample[]): void {
  console.log(`\nLongest pause in ms, as median (worst), with a write every ${INTERVAL_MS} ms\n`);
  console.log(line(['The leader gets', ...columnsOf(samples).map(({ title }) => title)]));
  console.log(line(['---', ...columnsOf(samples).map(() => '---:')]));
  console.log(row('No signal', samples, 'beforeMs'));
  for (const signal of SIGNALS) {
    const matching = samples.filter((sample) => sample.signal === signal);
    console.log(row(signal, matching, 'ms'));
  }
}

const { values } = parseArgs({
  options: {
    trials: text('5'),
    against: { type: 'string' },
    help: { type: 'boolean' },
  },
});
if (values.help) console.log(USAGE);
else {
  const trials = countOf('trials', values.trials, 1, 1000);
  const against = values.against && existingPath('against', values.against);
  printRuntime();
  printTable(await measure(trials, against || undefined));
}
