// The only client adds jobs to a queue, with one script for each job.
import { encode, RawClient } from '../../../../test/support/redis.ts';
import { times } from '../neighbours/noise.ts';
import { askRedis } from '../requests.ts';

const JOBS_PER_MULTI = 300;
const ADD_JOB = `
  local queue, options = KEYS[1], cjson.decode(ARGV[1])
  if redis.call('HEXISTS', queue .. ':meta', 'paused') == 1 then return 0 end
  local id = redis.call('INCR', queue .. ':last')
  redis.call('HSET', queue .. ':' .. id, 'data', ARGV[1], 'options', cjson.encode(options))
  redis.call('RPUSH', queue .. ':waiting', id)
  redis.call('ZADD', queue .. ':due', 0, 'next')
  for _, event in ipairs({ 'added', 'waiting' }) do
    redis.call('XADD', queue .. ':events', 'MAXLEN', '~', 10000, '*', event, id)
  end
  return id`;

export interface PipelineTimes {
  readonly pipelineMs: number;
  /** The same jobs in transactions, of which one is in flight. */
  readonly multisMs: number;
}

/** The first round of transactions only warms the members up. */
export async function timePipeline(port: number, jobs: number): Promise<PipelineTimes> {
  const client = await RawClient.open(port);
  const digest = (await askRedis(client, ['SCRIPT', 'LOAD', ADD_JOB])).slice(-40);
  const add = (queue: string, count: number): Buffer[] =>
    times(count, (to) => encode(['EVALSHA', digest, '1', queue, JSON.stringify({ to, tries: 3 })]));
  const timeOf = async (queue: string, batches: Buffer[][]): Promise<number> => {
    const startMs = performance.now();
    for (const batch of batches) await Promise.all(batch.map((one) => askRedis(client, one)));
    const tookMs = performance.now() - startMs;
    const length = await askRedis(client, ['LLEN', `${queue}:waiting`]);
    if (length !== `:${jobs}`) throw new Error(`the queue's length is ${length}, not ${jobs}`);
    return tookMs;
  };
  const inMultis = (queue: string): Buffer[][] =>
    times(Math.ceil(jobs / JOBS_PER_MULTI), (index) => [
      encode(['MULTI']),
      ...add(queue, Math.min(JOBS_PER_MULTI, jobs - index * JOBS_PER_MULTI)),
      encode(['EXEC']),
    ]);
  try {
    await timeOf('warm', inMultis('warm'));
    const multisMs = await timeOf('multis', inMultis('multis'));
    return { multisMs, pipelineMs: await timeOf('pipeline', [add('pipeline', jobs)]) };
  } finally {
    client.close();
  }
}
