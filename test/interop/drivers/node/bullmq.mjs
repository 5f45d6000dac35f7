// A BullMQ producer with its worker. ../libraries.ts describes the calls.
import { randomUUID } from 'node:crypto';
import { setTimeout as pass } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { steps } from './driver.mjs';
import { connect } from './ioredis.mjs';

function jobs(addresses, { name, report }) {
  // A worker refuses a connection without this option.
  const connection = connect(addresses, report, { maxRetriesPerRequest: null });
  const run = (job) => {
    report('started', job.id);
    return pass(50);
  };
  new Worker(name, run, { connection })
    .on('completed', (job) => report('finished', job.id))
    .on('failed', (job, error) => report('failed', `${job?.id} ${error}`))
    .on('error', (error) => report('error', error));
  const queue = new Queue(name, { connection }).on('error', (error) => report('error', error));
  return steps(async () =>
    report('added', (await queue.add('job', {}, { jobId: randomUUID() })).id),
  );
}

export const RECIPES = { jobs };
