// Queues a job, and runs it once all tenants have queued theirs.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Queue, QueueEvents, Worker } from 'bullmq';

const { TENANT, PREFIX, EXAMPLE } = process.env;
const connection = new Function('readFileSync', `${EXAMPLE} return connection;`)(readFileSync);
const options = { connection, ...(PREFIX && { prefix: TENANT }) };
const events = new QueueEvents('jobs', options);
await events.waitUntilReady();
const job = await new Queue('jobs', options).add('job', TENANT, { jobId: 'first', delay: 100 });
console.log('holding');
await once(process.stdin, 'data');
new Worker('jobs', async ({ data }) => data, options);
console.log(`saw ${await job.waitUntilFinished(events)}.`);
