// One instance of a job and a group. It posts each step of its work to the test's fenced table.
import { createClient } from '@lockstep/client';

const [endpoints, table] = process.argv.slice(2);
// No instance's clock may matter.
const { now } = Date;
Date.now = () => now() + 120_000;

async function step(resource, { token }, due, kind) {
  const { ok } = await fetch(`${table}/${resource}/${token}/${due}/${kind}`);
  if (!ok) throw new Error('the step was refused');
}

const client = createClient({ endpoints });
const job = { every: 2000, missed: 'all', backoff: 10, ttl: 3000 };
await Promise.all([
  client.schedule('report', job, async (hold, { due }) => {
    await step('report', hold, +due, 'begin');
    hold.assertHeld();
    await step('report', hold, +due, 'done');
  }),
  client.share('orders', { partitions: 9, ttl: 3000 }, async (hold, partition) => {
    while (!hold.stopping.aborted) await step(`orders-${partition}`, hold, 0, 'batch');
  }),
]);
