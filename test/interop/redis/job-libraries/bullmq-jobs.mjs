// `bullmq-jobs.mjs` runs the jobs, and `bullmq-jobs.mjs KIND` sends one.
import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as pass } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const { ATTEMPTS, DELAY_MS, REDIS_URL } = process.env;
const connection = { url: REDIS_URL };

async function attempt({ name: kind }) {
  const isFirst = !readFileSync(ATTEMPTS, 'utf8').includes(`${kind} `);
  appendFileSync(ATTEMPTS, `${kind} ${process.pid} ${Date.now()}\n`);
  if (isFirst && kind === 'failing') throw new Error('the first attempt fails');
  if (isFirst && kind === 'stuck') await pass(600_000);
}

const [kind] = process.argv.slice(2);
if (kind === undefined) new Worker('jobs', attempt, { connection });
else {
  const queue = new Queue('jobs', { connection });
  await queue.add(kind, {}, { attempts: 2, delay: kind === 'scheduled' ? Number(DELAY_MS) : 0 });
  await queue.close();
}
