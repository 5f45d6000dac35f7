import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import * as my from '../../../packages/fencing/examples/mysql.ts';
import type { Running } from '../../../packages/fencing/examples/resource.ts';
import { StaleTokenError } from '../../../packages/fencing/src/index.ts';
import { isLong } from '../../support/rounds.ts';
import { fenceSql, pipeTo, TOKEN_MAX } from './apply.ts';

/** `ok`, or the SQLSTATE. */
const call = (client: Connection, resource: string | null, token: unknown): Promise<string> =>
  client.query('CALL lockstep_fence(?, ?)', [resource, token]).then(
    () => 'ok',
    (error: { sqlState: string }) => error.sqlState,
  );

/** Commits even after a refusal, which must have changed nothing. */
async function fence(client: Connection, resource: string | null, token: unknown): Promise<string> {
  await client.query('START TRANSACTION');
  const outcome = await call(client, resource, token);
  await client.query('COMMIT');
  return outcome;
}

const value = async (client: Connection, sql: string): Promise<unknown> =>
  ((await client.query({ sql, rowsAsArray: true }))[0] as unknown[][])[0]?.[0];

describe.runIf(isLong || existsSync('/usr/sbin/mariadbd'))('MariaDB', () => {
  let server: Running;

  async function apply(...words: string[]): Promise<void> {
    // The procedure must not depend on the settings of the session that creates it.
    const odd = ["--init-command=SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'"];
    const client = ['mariadb', '--no-defaults', `--socket=${server.address}`];
    const session = [`--user=${userInfo().username}`, '--default-character-set=latin1', ...odd];
    pipeTo([...client, ...session, 'shop'], await fenceSql('mysql', ...words));
  }

  async function connect() {
    const connection = await my.connect(server.address);
    onTestFinished(() => connection.client.end());
    await connection.client.query("SET sql_mode = ''");
    return connection;
  }

  beforeAll(async () => {
    server = (await my.mysql.start(true, ''))!;
    await apply();
  });
  afterAll(() => server?.stop());

  it('passes the same and higher tokens, and refuses lower and invalid ones', async () => {
    const { client } = await connect();
    const all = [];
    const invalid = [null, 0, -1, 10.5, TOKEN_MAX + 1, 1e30, 'none', '12 monkeys'];
    for (const token of [9, 9, '10', 9, ...invalid, 10, TOKEN_MAX, TOKEN_MAX - 1]) {
      all.push(await fence(client, 'rule', token));
    }
    expect(all.join(' ')).toBe(`ok ok ok LS001 ${'22023 '.repeat(8)}ok ok LS001`);
    expect(await fence(client, null, 1)).toBe('22023');
    await client.query('START TRANSACTION');
    await expect(
      client.execute('CALL lockstep_fence(?, ?)', ['rule', TOKEN_MAX - 1]),
    ).rejects.toThrow(`Stale token ${TOKEN_MAX - 1} for 'rule', highest is ${TOKEN_MAX}`);
  });

  it('refuses a call outside a transaction', async () => {
    const { client } = await connect();
    expect(await call(client, 'alone', 2)).toBe('LS002');
    await client.query('SET autocommit = 0');
    expect(await call(client, 'alone', 1)).toBe('ok');
  });

  it('shares the mark of every name with SqlFenceStore', async () => {
    const { client, store } = await connect();
    const long = ['x'.repeat(256), 'x'.repeat(70_000), `a📚Kſ.\n${'é'.repeat(200)}`];
    const names = [
      'a',
      'A',
      'a ',
      'ä',
      '',
      "'\\`",
      'x'.repeat(255),
      `a${'📚'.repeat(64)}`,
      ...long,
    ];
    for (const name of names) {
      await store.guard(name, 5, async () => undefined);
      expect([await fence(client, name, 4), await fence(client, name, 6)]).toEqual(['LS001', 'ok']);
      await expect(store.guard(name, 5, async () => undefined)).rejects.toThrow(StaleTokenError);
    }
    const latin1 = await createConnection({
      ...{ socketPath: server.address, user: userInfo().username },
      ...{ database: 'shop', charset: 'latin1_swedish_ci' },
    });
    onTestFinished(() => latin1.end());
    expect(await fence(latin1, 'ä', 5)).toBe('LS001');
  });

  it.each(['READ UNCOMMITTED', 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'])(
    '%s: holders take turns, and an old snapshot passes no stale token',
    async (level) => {
      const [{ client: older }, { client: newer }] = [await connect(), await connect()];
      for (const client of [older, newer]) {
        await client.query(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`);
        await client.query('START TRANSACTION');
      }
      expect(await call(older, level, 1)).toBe('ok');
      const passing = call(newer, level, 2);
      const waits = `SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS
        WHERE VARIABLE_NAME = 'INNODB_ROW_LOCK_CURRENT_WAITS'`;
      await expect.poll(() => value(older, waits)).toBe('1');
      await older.query('UPDATE stock SET books = books - 1');
      const books = await value(older, 'SELECT books FROM stock');
      await older.query('COMMIT');
      expect(await passing).toBe('ok');
      expect(await value(newer, 'SELECT books FROM stock')).toBe(books);

      await older.query('START TRANSACTION');
      await older.query('SELECT books FROM stock');
      await newer.query('COMMIT');
      expect(await call(older, level, 1)).toBe('LS001');
    },
  );

  it('keeps grants when it is applied again, and the marks when it is removed', async () => {
    const { client, store } = await connect();
    await client.query('CREATE USER clerk@localhost');
    await client.query('GRANT EXECUTE ON PROCEDURE lockstep_fence TO clerk@localhost');
    await client.query('GRANT SELECT, INSERT, UPDATE ON lockstep_fences TO clerk@localhost');
    await apply();
    const clerk = await createConnection({
      socketPath: server.address,
      user: 'clerk',
      database: 'shop',
    });
    onTestFinished(() => clerk.end());
    expect(await fence(clerk, 'kept', 5)).toBe('ok');
    await apply('--remove');
    await apply('--remove');
    expect([await fence(client, 'kept', 6), await store.highest('kept')]).toEqual(['42000', 5]);
    await apply();
    expect(await fence(client, 'kept', 4)).toBe('LS001');
  });
});
