// The fleet's last worker: adds to a row under @lockstep/client's lock until its input ends.
import { setTimeout } from 'node:timers/promises';
import { connect } from '@lockstep/client';
import pg from 'pg';

const READ = 'UPDATE account SET fencing_token = $1 WHERE fencing_token <= $1 RETURNING balance';
const WRITE = 'UPDATE account SET balance = $1 WHERE fencing_token = $2';

const client = await connect({ endpoints: process.env.ETCD });
const database = new pg.Client();
await database.connect();

async function deposit(token) {
  const [row] = (await database.query(READ, [token])).rows;
  await setTimeout(50);
  const written = row && (await database.query(WRITE, [row.balance + 1, token])).rowCount;
  console.log(written ? 'written' : 'stale');
}

process.stdin.resume();
while (!process.stdin.readableEnded) {
  await client.withLock('account', ({ token }) => deposit(token));
  await setTimeout(200);
}
await Promise.all([client.close(), database.end()]);
