// `npm run bench -- NAME [options]`. Each benchmark is a script that reads its own options.
interface Benchmark {
  readonly script: string;
  readonly summary: string;
  /** Options that come before the user's. */
  readonly preset?: readonly string[];
}

const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  compare: {
    script: './headline/main.ts',
    summary: 'Rates and restarts beside the baselines or another build (the default)',
  },
  failover: {
    script: './failover/main.ts',
    summary: 'The pause in writes when the leader fails, beside etcd and ZooKeeper',
  },
  quiet: { script: './quiet/main.ts', summary: 'An idle cluster and a few locks, beside etcd' },
  python: { script: './libraries/main.ts', summary: "The Python client's lock beside redis-py's" },
  go: {
    script: './libraries/main.ts',
    summary: "The Go client's lock beside clientv3's Mutex",
    preset: ['--language', 'go'],
  },
  java: {
    script: './libraries/main.ts',
    summary: "The Java client's lock beside jetcd's",
    preset: ['--language', 'java', '--warm-up', '15'],
  },
  node: { script: './node/main.ts', summary: '@lockstep/node beside hashicorp/raft' },
  jobs: {
    script: './jobs/main.ts',
    summary: 'The start and the rate of jobs',
  },
  partitions: { script: './partitions.ts', summary: "A group's balance after a join and an exit" },
  count: { script: './count/main.ts', summary: 'Instructions for each lock cycle' },
  scheduler: {
    script: './scheduler/main.ts',
    summary: "A lone client's pipeline, and a quiet client's longest wait in a new cluster",
  },
  bulk: { script: './bulk/main.ts', summary: 'Large reads, deletions and MULTIs, beside Redis' },
  move: {
    script: './etcd-move.ts',
    summary: "The pause of a move from etcd, beside etcd's restart",
  },
  sizing: { script: './sizing.ts', summary: 'Memory and disk for keys, locks and connections' },
  history: { script: './history.ts', summary: 'Queries of a large lock history' },
  targets: { script: './targets.ts', summary: 'Timed test scenarios, each against its target' },
};

const LIST = [
  'npm run bench -- NAME [options]\n',
  ...Object.entries(BENCHMARKS).map(([name, { summary }]) => `  ${name.padEnd(17)}${summary}`),
  '\ntools/bench/README.md has the options and methods.',
].join('\n');

const args = process.argv.splice(2);
const name = args[0] === undefined || args[0].startsWith('-') ? 'compare' : args.shift()!;
if (name === 'list') console.log(LIST);
else if (Object.hasOwn(BENCHMARKS, name)) {
  const { script, preset = [] } = BENCHMARKS[name]!;
  process.argv.push(...preset, ...args);
  // Exiting ends the servers, which a signal alone would leave running.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  await import(script).catch(({ message }: Error) => {
    console.error(`bench: ${message}`);
    process.exitCode = 1;
  });
  process.exit();
} else {
  console.error(`bench: no benchmark is named ${JSON.stringify(name)}\n\n${LIST}`);
  process.exitCode = 1;
}
