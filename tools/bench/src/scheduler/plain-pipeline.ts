// The only client sends small plain commands. Their own cost is low, so the cost of giving each
// one its own transaction shows most.
import { encodeBatch, inMulti, sendBatches } from '../../../../test/support/redis-batch.ts';
import type { Words } from '../../../simulator/src/wire/resp.ts';
import { times } from '../neighbours/noise.ts';
import type { PipelineTimes } from './pipeline.ts';

const COMMANDS_PER_MULTI = 300;
const ROUNDS = 5;

export interface PlainLoad {
  readonly title: string;
  /** The command at that position. It uses only keys that begin with `prefix`. */
  command(prefix: string, at: number): Words;
}

export const PLAIN_LOADS: readonly PlainLoad[] = [
  {
    title: '`HSET` and `RPUSH`',
    command: (prefix, at) =>
      at % 2 === 0
        ? ['HSET', `${prefix}:${at}`, 'status', 'queued', 'data', 'x'.repeat(40)]
        : ['RPUSH', `${prefix}:waiting`, `${at - 1}`],
  },
  { title: '`INCR` of one key', command: (prefix) => ['INCR', prefix] },
];

async function timeOf(port: number, batches: readonly Buffer[]): Promise<number> {
  const startMs = performance.now();
  const replies = await sendBatches(port, batches);
  const tookMs = performance.now() - startMs;
  const failure = /^-.*/m.exec(replies)?.[0];
  if (failure !== undefined) throw new Error(failure);
  return tookMs;
}

/** The medians of rounds in which both ways take turns, after one that warms the members up. */
export async function timePlainPipeline(
  port: number,
  { command }: PlainLoad,
  count: number,
): Promise<PipelineTimes> {
  const commands = (prefix: string): Words[] => times(count, (at) => command(prefix, at));
  const inMultis = (all: Words[]): Buffer[] =>
    times(Math.ceil(count / COMMANDS_PER_MULTI), (index) =>
      encodeBatch(inMulti(all.slice(index * COMMANDS_PER_MULTI, (index + 1) * COMMANDS_PER_MULTI))),
    );
  const [multis, pipelines]: [number[], number[]] = [[], []];
  for (let round = 0; round <= ROUNDS; round++) {
    multis.push(await timeOf(port, inMultis(commands(`multis:${round}`))));
    pipelines.push(await timeOf(port, [encodeBatch(commands(`pipeline:${round}`))]));
  }
  const median = (all: number[]): number => all.slice(1).sort((a, b) => a - b)[ROUNDS >> 1]!;
  return { pipelineMs: median(pipelines), multisMs: median(multis) };
}
