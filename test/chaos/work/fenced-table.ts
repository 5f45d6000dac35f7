// A fenced table in PostgreSQL, to which instances in any language post their steps over HTTP.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { FencedResource, SqlFenceStore, StaleTokenError } from '@lockstep/fencing';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { postgresql } from '../../../packages/fencing/examples/postgresql.ts';
import { pass } from '../../support/until.ts';

export interface Step {
  readonly instance: number;
  readonly resource: string;
  readonly token: number;
  readonly due: number;
  /** `begin`, `done` or `batch`, or `refused` if the token was stale. */
  readonly kind: string;
}

/** How long the work goes on after a step. A late run is quick, so that the job catches up. */
const workMs = (kind: string, due: number): number =>
  kind === 'batch' ? 200 : kind === 'begin' && due > Date.now() - 3000 ? 400 : 0;

/** A step is `GET /INSTANCE/RESOURCE/TOKEN/DUE/KIND`. */
export async function startFencedTable() {
  const database = (await postgresql.start(true, ''))!;
  const pool = new pg.Pool({ host: database.address, user: 'postgres' });
  // `pool.end` does not wait for its connections, and a stopping server would send them an error.
  const ends: Promise<void>[] = [];
  pool.on('connect', (db) => ends.push(new Promise((resolve) => db.once('end', resolve))));
  await pool.query(
    'CREATE TABLE steps (id SERIAL, instance INT, resource TEXT, token FLOAT8, due FLOAT8, kind TEXT)',
  );
  const server = createServer(async (request, response) => {
    const [, instance, resource, token, due, kind] = request.url!.split('/');
    const db = await pool.connect();
    const query = async (text: string, values: readonly unknown[]) =>
      (await db.query(text, [...values])).rows;
    const insert = (what: string) =>
      query('INSERT INTO steps VALUES (DEFAULT, $1, $2, $3, $4, $5)', [
        ...[instance, resource, token, due, what],
      ]);
    try {
      const fenced = new FencedResource(resource!, new SqlFenceStore('postgresql', query));
      await fenced.guard(Number(token), () => insert(kind!));
    } catch (error) {
      if (!(error instanceof StaleTokenError)) throw error;
      await insert('refused');
      response.statusCode = 409;
    } finally {
      db.release();
    }
    await pass(workMs(kind!, Number(due)));
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await pool.end();
    await Promise.all(ends);
    await database.stop();
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    steps: async (): Promise<Step[]> => (await pool.query('SELECT * FROM steps ORDER BY id')).rows,
  };
}
