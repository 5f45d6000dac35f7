// How soon scheduled jobs start, what they cost while they wait, and how many run in a second.
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Client, connect, type JobWork } from '../../../../packages/client/src/index.ts';
import { printRuntime } from '../runtime.ts';
import { sent } from '../sent-requests.ts';
import { cpuMs as cpuMsOf, startLockstep } from '../sides.ts';
import { dbSchedulerRate } from './db-scheduler.ts';

const INSTANCES = 2;
const LONE_RUNS = 20;
const IDLE_MS = 10_000;
const YEAR_MS = 365 * 86_400_000;
const WAIT_MS_MAX = 300_000;

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: 'lone,burst,rate,db-scheduler' },
    jobs: { type: 'string', default: '10000' },
    'warm-up': { type: 'string', default: '10' },
    'due-in': { type: 'string', default: '120' },
    seconds: { type: 'string', default: '15' },
    'node-args': { type: 'string', default: '' },
  },
});
const [jobs, warmUp, seconds] = [values.jobs, values['warm-up'], values.seconds].map(Number) as [
  number,
  number,
  number,
];

async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + WAIT_MS_MAX; !(await isDone()); await sleep(200)) {
    if (Date.now() > end) throw new Error('the jobs did not run in time');
  }
}

interface Stage {
  readonly clients: readonly Client[];
  cpuMs(): number;
  /** Every instance offers every job. Resolves when all jobs have their record. */
  offer(count: number, every: number, work: JobWork): Promise<void>;
}

/** Each row has a new cluster of three, and its instances are at different members. */
async function withStage<T>(measure: (stage: Stage) => Promise<T>): Promise<T> {
  const servers = await startLockstep({ nodeArgs: values['node-args'].split(' ').filter(Boolean) });
  const endpoints = (await servers.ports('etcd')).map((port) => `127.0.0.1:${port}`);
  const clients = await Promise.all(endpoints.map((one) => connect({ endpoints: one })));
  async function offer(count: number, every: number, work: JobWork): Promise<void> {
    for (const [at, client] of clients.slice(0, INSTANCES).entries()) {
      const options = { every, owner: `instance-${at}` };
      for (let job = 0; job < count; job++) void client.schedule(`job-${job}`, options, work);
    }
    await until(async () => (await clients[0]!.get(`job-${count - 1}.job/record`)) !== null);
  }
  try {
    return await measure({ clients, cpuMs: () => cpuMsOf(servers), offer });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await servers.stop();
  }
}

async function lone({ offer }: Stage): Promise<void> {
  const lateMs: number[] = [];
  await offer(1, 1000, (_, { due }) => lateMs.push(Date.now() - +due));
  await until(() => lateMs.length >= LONE_RUNS);
  const [first] = lateMs;
  lateMs.sort((a, b) => a - b);
  const median = lateMs[lateMs.length >> 1];
  console.log(`a lone job starts after ${median} ms (first ${first}, longest ${lateMs.at(-1)})`);
}

/** Call the result with the number of runs since. Unlike a rate, this holds on a busy machine. */
async function meter({ clients, cpuMs }: Stage): Promise<(runs: number) => Promise<string>> {
  const revision = (): Promise<number> => clients[INSTANCES]!.put('meter', '');
  const [first, cpuBefore, own] = [await revision(), cpuMs(), process.cpuUsage()];
  return async (runs) => {
    const [membersMs, { user, system }] = [cpuMs() - cpuBefore, process.cpuUsage(own)];
    const each = (total: number, digits = 0): string => (total / runs).toFixed(digits);
    return (
      `each takes ${each((await revision()) - first, 1)} transactions, ` +
      `${each(membersMs * 1000)} µs at the members, and ${each(user + system)} µs at the instances`
    );
  };
}

async function burst(stage: Stage): Promise<void> {
  const { offer, clients, cpuMs } = stage;
  // Of the intervals of about a year, one has a multiple within a few ms of any time.
  const wish = Date.now() + Number(values['due-in']) * 1000;
  const count = Math.ceil(wish / YEAR_MS);
  const every = Math.floor(wish / count);
  const waitMs = (): number => every * count - Date.now();
  const lateMs: number[] = [];
  const [since, offerCost] = [Date.now(), await meter(stage)];
  await offer(jobs, every, (_, run) => lateMs.push(Date.now() - +run.due));
  console.log(`${INSTANCES} instances offer ${jobs} jobs each in ${Date.now() - since} ms`);
  console.log(`of the offers, ${await offerCost(INSTANCES * jobs)}`);
  if (waitMs() < IDLE_MS) throw new Error('the offers took too long; raise --due-in');
  const holder = await clients[INSTANCES]!.lock('bystander', { ttl: 3000 });
  await sleep(Math.max(0, waitMs() - IDLE_MS - 1000));
  const [before, cpuBefore] = [{ ...sent }, cpuMs()];
  await sleep(IDLE_MS);
  console.log(
    `${jobs} jobs wait for ${IDLE_MS / 1000} s: ${sent.renewals - before.renewals} renewals, ` +
      `${sent.others - before.others} other messages, ${cpuMs() - cpuBefore} ms at the members`,
  );
  const cost = await meter(stage);
  await until(() => lateMs.length >= jobs);
  const held = holder.signal.aborted ? 'LOST its lock' : 'kept its lock';
  console.log(`all have started after ${lateMs.at(-1)} ms; a holder with a TTL of 3 s ${held}`);
  console.log(
    `half had started after ${lateMs[jobs >> 1]} ms; until the last, ${await cost(jobs)}`,
  );
  await holder.release();
}

async function rate(stage: Stage): Promise<number> {
  let runs = 0;
  await stage.offer(jobs, 1000, () => runs++);
  await sleep(warmUp * 1000);
  const cost = await meter(stage);
  runs = 0;
  await sleep(seconds * 1000);
  const perSecond = Math.round(runs / seconds);
  console.log(`${perSecond} runs a second; ${await cost(runs)}`);
  return perSecond;
}

printRuntime();
const rows = values.rows.split(',');
if (rows.includes('lone')) await withStage(lone);
if (rows.includes('burst')) await withStage(burst);
const ours = rows.includes('rate') ? await withStage(rate) : undefined;
if (rows.includes('db-scheduler')) {
  const theirs = await dbSchedulerRate(jobs, warmUp, seconds);
  const ratio = ours === undefined ? '' : `; ours ÷ theirs is ${(ours / theirs).toFixed(2)}`;
  console.log(`db-scheduler: ${theirs} runs a second${ratio}`);
}
