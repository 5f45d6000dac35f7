import { setTimeout as pass } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const JOBS = Number(process.env.JOBS);
const connection = { url: process.env.REDIS_URL };
const [failed, done] = [new Set(), []];

async function attempt({ data: { number } }) {
  if (failed.has(number)) return void done.push(number);
  failed.add(number);
  throw new Error('the first attempt fails');
}

const queue = new Queue('backlog', { connection });
const jobs = Array.from({ length: JOBS }, (_, number) => ({ name: 'job', data: { number } }));

await queue.addBulk(jobs);
const worker = new Worker('backlog', attempt, { connection, concurrency: 50 });
while ((await queue.getFailedCount()) < JOBS) await pass(200);
await queue.retryJobs();
while ((await queue.getCompletedCount()) < JOBS) await pass(200);
await worker.close();

await queue.addBulk(jobs);
const queued = await queue.count();
await queue.obliterate();
const left = await queue.getJobCountByTypes('waiting', 'completed');
await queue.close();
const counts = { done: done.length, distinct: new Set(done).size, retried: failed.size };
console.log(JSON.stringify({ ...counts, queued, left }));
