// Full speed for a lone client, and a short wait beside others. Each figure has a new cluster.
import { parseArgs } from 'node:util';
import { MAIN } from '../../../../test/support/cluster.ts';
import { line } from '../headline/table.ts';
import type { Noise } from '../neighbours/noise.ts';
import { noisesNamed } from '../neighbours/noises.ts';
import { countOf, existingPath, numberOf, text } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { type Side, startLockstep } from '../sides.ts';
import { longestSingleMs, longestWaitMs } from './newcomer.ts';
import { type PipelineTimes, timePipeline } from './pipeline.ts';
import { PLAIN_LOADS, type PlainLoad, timePlainPipeline } from './plain-pipeline.ts';
import { openUnevenLink } from './uneven-links.ts';

const NOISES = 'redis-scripts,redis-scripts-connections,consul-writes';
const USAGE = `npm run bench -- scheduler [options]
  --against FILE   another build's apps/lockstep/dist/main.js, which takes turns with this one
  --delays A,B     the pipeline's rows: the longest delay of a peer link in ms (default 25,0)
  --jobs N         scripts in the pipeline (default 3000)
  --commands N     in each pipeline of plain commands; 0 leaves those rows out (default 30000)
  --noises A,B     the quiet client's rows: noises of src/neighbours (default ${NOISES})
  --seconds N      of each noise (default 3)
`;

interface Row {
  readonly title: string;
  /** Returns the table's cell for one build. */
  measure(main: string): Promise<string>;
}

async function inNewCluster<T>(
  main: string,
  delayMs: number,
  measure: (side: Side) => Promise<T>,
): Promise<T> {
  const end = new AbortController();
  const peerProxy = async (_: string, port: number): Promise<number> =>
    delayMs > 0 ? openUnevenLink(port, delayMs, end.signal) : port;
  const side = await startLockstep({ main, opensConsul: true, peerProxy });
  try {
    return await measure(side);
  } finally {
    await side.cluster.stop();
    end.abort();
  }
}

const seconds = (ms: number): string => (ms / 1000).toFixed(2);

const ratioOf = ({ pipelineMs, multisMs }: PipelineTimes): string =>
  `${(pipelineMs / multisMs).toFixed(2)} × (${seconds(pipelineMs)} / ${seconds(multisMs)} s)`;

const pipelineRow = (delayMs: number, jobs: number): Row => ({
  title: `Pipeline ÷ \`MULTI\`s, ${delayMs > 0 ? `links of 1 to ${delayMs} ms` : 'loopback'}`,
  async measure(main) {
    const measure = async (side: Side) => timePipeline((await side.ports('redis'))[1]!, jobs);
    return ratioOf(await inNewCluster(main, delayMs, measure));
  },
});

const plainRow = (load: PlainLoad, count: number): Row => ({
  title: `Pipeline ÷ \`MULTI\`s, ${load.title}`,
  async measure(main) {
    const measure = async (side: Side) =>
      timePlainPipeline((await side.ports('redis'))[1]!, load, count);
    return ratioOf(await inNewCluster(main, 0, measure));
  },
});

const noiseRow = (noise: Noise, noiseMs: number): Row => ({
  title: `Longest wait − single request, \`${noise.id}\``,
  async measure(main) {
    const singleMs = await inNewCluster(main, 0, (side) => longestSingleMs(side, noise));
    const waitMs = await inNewCluster(main, 0, (side) => longestWaitMs(side, noise, noiseMs));
    return `${seconds(waitMs - singleMs)} s (${seconds(waitMs)} − ${seconds(singleMs)})`;
  },
});

async function bench(): Promise<void> {
  const { values } = parseArgs({
    options: {
      against: { type: 'string' },
      delays: text('25,0'),
      jobs: text('3000'),
      commands: text('30000'),
      noises: text(NOISES),
      seconds: text('3'),
      help: { type: 'boolean' },
    },
  });
  if (values.help) return void process.stdout.write(USAGE);
  const listOf = (words: string): string[] => words.split(',').filter((word) => word !== '');
  const jobs = countOf('jobs', values.jobs, 1, 100_000);
  const commands = countOf('commands', values.commands, 0, 300_000);
  const noiseMs = numberOf('seconds', values.seconds, 0.1, 600) * 1000;
  const rows = [
    ...listOf(values.delays).map((word) => pipelineRow(countOf('delays', word, 0, 250), jobs)),
    ...(commands > 0 ? PLAIN_LOADS : []).map((load) => plainRow(load, commands)),
    ...listOf(values.noises)
      .flatMap(noisesNamed)
      .map((noise) => noiseRow(noise, noiseMs)),
  ];
  const other = values.against === undefined ? [] : [existingPath('against', values.against)];
  printRuntime();
  console.log(`\n${line(['Measure', 'This build', ...other.map(() => 'The other')])}`);
  console.log(line(['---', '---:', ...other.map(() => '---:')]));
  for (const { title, measure } of rows) {
    const cells = [title];
    for (const main of [MAIN, ...other]) {
      const failed = ({ message }: Error): string => {
        process.exitCode = 1;
        return `failed: ${message}`;
      };
      cells.push(await measure(main).catch(failed));
    }
    console.log(line(cells));
  }
}

await bench();
