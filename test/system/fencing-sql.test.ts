import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import * as my from '../../packages/fencing/examples/mysql.ts';
import * as pg from '../../packages/fencing/examples/postgresql.ts';
import type { Resource, Running } from '../../packages/fencing/examples/resource.ts';
import {
  fenceRequests,
  fenceTransaction,
  guardedUpdate,
  SqlFenceStore,
  StaleTokenError,
} from '../../packages/fencing/src/index.ts';
import { EXPRESS } from '../../packages/fencing/test/express.ts';
import { serve, signal } from '../../packages/fencing/test/serve.ts';
import { testTransactions } from '../../packages/fencing/test/sql-suite.ts';
import { testFenceStore } from '../../packages/fencing/test/suite.ts';
import { isLong } from '../support/rounds.ts';
import { startMysql } from './fence/mysql-server.ts';

const nothing = async () => undefined;

/** Starts the database for the tests of one `describe`; returns its address. */
function started(database: Pick<Resource, 'name' | 'start'>): () => string {
  let server: Running | undefined;
  beforeAll(async () => {
    server = await database.start(true, '');
    if (server === undefined) throw new Error(`${database.name}: the server is not installed`);
  });
  afterAll(() => server?.stop());
  return () => server!.address;
}

const hasPostgresql = existsSync('/usr/lib/postgresql') || process.env.CI !== undefined;

describe.runIf(hasPostgresql)('PostgreSQL', () => {
  const address = started(pg.postgresql);
  async function connect() {
    const connection = await pg.connect(address());
    connection.client.on('error', () => undefined);
    onTestFinished(() => connection.client.end());
    return connection;
  }
  testFenceStore(async () => (await connect()).store);
  testTransactions('postgresql', async () => {
    const { client, store } = await connect();
    return { store, run: async (text) => (await client.query(text)).rows };
  });

  it('keeps the mark when the connection is lost during the work', async () => {
    const { client, store } = await connect();
    const work = () => client.query('SELECT pg_terminate_backend(pg_backend_pid())');
    await expect(store.guard('lost', 9, work)).rejects.toThrow('terminating connection');
    await expect((await connect()).store.guard('lost', 1, nothing)).rejects.toThrow(
      StaleTokenError,
    );
  });

  it('fails when the work has caught an error that aborted the transaction', async () => {
    const { client, store } = await connect();
    const work = () => client.query('SELECT 1 / 0').catch(nothing);
    await expect(store.guard('caught', 9, work)).rejects.toThrow('ended or failed during the work');
  });

  it.each(EXPRESS)('%s: a failed COMMIT or handler leaves only the mark', async (name, express) => {
    const { client, store } = await connect();
    await client.query('CREATE TEMP TABLE sales (id INT UNIQUE DEFERRABLE INITIALLY DEFERRED)');
    const app = express().use(fenceRequests({ store, resource: () => name }));
    app.put('/:id/:status', async ({ params }, response) => {
      await client.query('INSERT INTO sales VALUES ($1)', [params.id]);
      response.sendStatus(Number(params.status));
    });
    const { status } = await serve(app);
    expect([await status('/1/200', 2), await status('/2/500', 3)]).toEqual([200, 500]);
    expect([await status('/1/200', 9), await status('/3/200', 8)]).toEqual([503, 412]);
    expect((await client.query('SELECT id FROM sales')).rows).toEqual([{ id: 1 }]);
  });

  it('guardedUpdate compares tokens above 2^32', async () => {
    const { client } = await connect();
    await client.query('CREATE TEMP TABLE t AS SELECT 1 AS id, 0::BIGINT AS fencing_token');
    const update = async (token: number) => {
      const row = { table: 't', set: {}, where: { id: 1 }, token };
      const { text, values } = guardedUpdate('postgresql', row);
      return (await client.query(text, [...values])).rowCount;
    };
    expect([await update(2 ** 50), await update(2 ** 50 - 1)]).toEqual([1, 0]);
  });
});

const MYSQL_SERVERS = [my.mysql, ...(isLong ? [{ name: 'MySQL', start: startMysql }] : [])];

describe.runIf(isLong || existsSync('/usr/sbin/mariadbd')).each(MYSQL_SERVERS)(
  '$name',
  (server) => {
    const address = started(server);
    async function connect() {
      const connection = await my.connect(address());
      onTestFinished(() => connection.client.end());
      // Without strict mode the server truncates values that are too long.
      await connection.client.query("SET sql_mode = ''");
      await connection.store.create();
      return connection;
    }
    testFenceStore(async () => (await connect()).store);
    testTransactions('mysql', async () => {
      const { client, store } = await connect();
      return { store, run: async (text) => (await client.query(text))[0] };
    });

    it("fenceTransaction takes the driver's result, and refuses an old snapshot", async () => {
      const [{ client }, { store }] = [await connect(), await connect()];
      const hold = { names: ['one', 'two'], token: 5 };
      const fence = () => fenceTransaction('mysql', (text) => client.query(text), hold);
      await client.query('START TRANSACTION WITH CONSISTENT SNAPSHOT');
      await store.guard('two', 4, nothing);
      await expect(fence()).rejects.toThrow('old snapshot');
      await client.query('ROLLBACK AND CHAIN');
      await fence();
    });

    /** Runs `guard` with token 9 so that the server picks its transaction as a deadlock's victim. */
    async function deadlock(table: string, onDeadlock: (error: unknown) => string) {
      const [{ client, store }, { client: other }] = [await connect(), await connect()];
      await other.query(`CREATE TABLE ${table} (id INT PRIMARY KEY, n INT)`);
      await other.query(`INSERT INTO ${table} VALUES ?`, [
        Array.from({ length: 50 }, (_, n) => [n + 1, 0]),
      ]);
      // The larger transaction survives.
      await other.query('BEGIN');
      await other.query(`UPDATE ${table} SET n = 1 WHERE id >= 20`);
      const locked = signal();
      const guarded = store.guard(table, 9, async () => {
        await client.query(`UPDATE ${table} SET n = 9 WHERE id = 1`);
        locked.resolve();
        await client
          .query(`UPDATE ${table} SET n = 9 WHERE id = 50`)
          .catch((error) => client.query(onDeadlock(error)));
      });
      const failure = guarded.catch((error) => error);
      await locked.promise;
      await other.query(`UPDATE ${table} SET n = 1 WHERE id = 1`);
      await other.query('COMMIT');
      const error = await failure;
      const [written] = await other.query(`SELECT id FROM ${table} WHERE n = 9`);
      const [session] = await client.query('SELECT @@autocommit AS autocommit');
      expect(session).toEqual([{ autocommit: 1 }]);
      return { error, written, store };
    }

    it('a deadlock is reported as one and keeps the mark', async () => {
      const { error, written, store } = await deadlock('thrown', (cause) => {
        throw cause;
      });
      await expect(store.guard('thrown', 1, nothing)).rejects.toThrow(StaleTokenError);
      expect([error.code, written]).toEqual(['ER_LOCK_DEADLOCK', []]);
    });

    it('work that catches a deadlock cannot write outside the guard', async () => {
      const { error, written } = await deadlock(
        'caught',
        () => 'UPDATE caught SET n = 9 WHERE id = 2',
      );
      expect(written).toEqual([]);
      expect(error.message).toContain('ended or failed during the work');
    });

    it('creates a transactional table whatever the default engine is', async () => {
      const { client } = await connect();
      await client.query('CREATE DATABASE other');
      await client.query('USE other');
      await client.query('SET default_storage_engine = MyISAM');
      await new SqlFenceStore('mysql', (text) => client.query(text).then(() => [])).create();
      const [tables] = await client.query('SHOW TABLE STATUS');
      expect(tables).toMatchObject([{ Engine: 'InnoDB' }]);
    });
  },
);
