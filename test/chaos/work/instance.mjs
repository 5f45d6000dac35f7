// One instance of a job and a group. Each step of its work is a fenced row in PostgreSQL.
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@lockstep/client';
import { FencedResource, SqlFenceStore, StaleTokenError } from '@lockstep/fencing';
import pg from 'pg';

const [endpoints, host, skewMs, partitions] = process.argv.slice(2);
const { now } = Date;
Date.now = () => now() + Number(skewMs);

const pool = new pg.Pool({ host, user: 'postgres', idle_in_transaction_session_timeout: 1000 });
pool.on('error', () => undefined).on('connect', (db) => db.on('error', () => undefined));

async function step(resource, { token }, due, kind) {
  const db = await pool.connect();
  const query = async (text, values) => (await db.query(text, [...values])).rows;
  const insert = (what) =>
    query('INSERT INTO steps (resource, token, due, kind, pid) VALUES ($1, $2, $3, $4, $5)', [
      ...[resource, token, due, what, process.pid],
    ]);
  const fenced = new FencedResource(resource, new SqlFenceStore('postgresql', query));
  try {
    await fenced.guard(token, () => insert(kind));
    db.release();
  } catch (error) {
    if (error instanceof StaleTokenError) await insert('refused');
    db.release(true);
    throw error;
  }
}

const client = createClient({ endpoints });
process.once('SIGTERM', () => client.close());
const job = { every: 2000, missed: 'all', backoff: 10, ttl: 3000 };
await Promise.all([
  client.schedule('report', job, async (hold, { due }) => {
    await step('report', hold, due.getTime(), 'begin');
    await sleep(due < Date.now() - 3000 ? 0 : 400, null, { signal: hold.signal });
    await step('report', hold, due.getTime(), 'done');
  }),
  client.share('orders', { partitions: Number(partitions), ttl: 3000 }, async (hold, partition) => {
    while (!hold.stopping.aborted) {
      await step(`orders ${partition}`, hold, 0, 'batch');
      await sleep(200, null, { signal: hold.signal });
    }
  }),
]);
await pool.end();
