import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import * as my from '../../../packages/fencing/examples/mysql.ts';
import type { Running } from '../../../packages/fencing/examples/resource.ts';
import { raiseMark, StaleTokenError } from '../../../packages/fencing/src/index.ts';
import { isLong } from '../../support/rounds.ts';
import { migrate } from './alembic.ts';
import { fenceSql, firstFenceSql, guideBlock, pipeTo, TOKEN_MAX } from './apply.ts';
import { MYSQL_PROGRAMS, startMysql } from './mysql-server.ts';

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

/** Runs the statements of `raiseMark`, and resolves to the mark. */
async function raise(client: Connection, resource: string, token: number): Promise<number> {
  let rows: unknown;
  for (const { text, values } of raiseMark('mysql', resource, token)) {
    [rows] = await client.execute(text, [...values]);
  }
  return (rows as { token: number }[])[0]!.token;
}

/** Splits as a tool that knows DELIMITER but not MySQL's strings, and sends each piece alone. */
async function sendPieces(client: Connection, sql: string, after: string): Promise<void> {
  for (const section of `;\n${sql}\n`.split(/^DELIMITER /m)) {
    const [delimiter] = section.split('\n', 1);
    for (const piece of section.split(delimiter + after)) {
      if (piece.trim() !== '') await client.query(piece);
    }
  }
}

describe.runIf(isLong || existsSync('/usr/sbin/mariadbd'))('MariaDB', () =>
  testFence(() => my.mysql.start(true, ''), '/usr/bin', ''),
);
describe.runIf(isLong)('MySQL', () =>
  testFence(startMysql, MYSQL_PROGRAMS, '--set-gtid-purged=OFF'),
);

function testFence(
  start: () => Promise<Running | undefined>,
  programs: string,
  dumpFlag: string,
): void {
  let server: Running;
  const { username } = userInfo();

  function pipe(sql: string, database = 'shop', user = username): void {
    // The procedure must not depend on the settings of the session that creates it.
    const odd = ["--init-command=SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'"];
    const client = [`${programs}/mysql`, '--no-defaults', `--socket=${server.address}`];
    pipeTo([...client, `--user=${user}`, '--default-character-set=latin1', ...odd, database], sql);
  }

  const apply = async (...words: string[]): Promise<void> =>
    pipe(await fenceSql('mysql', ...words));

  async function connectToNew(database: string) {
    const connection = await connect();
    await connection.client.query(`CREATE DATABASE ${database}`);
    await connection.client.query(`USE ${database}`);
    return connection;
  }

  async function connect() {
    const connection = await my.connect(server.address);
    onTestFinished(() => connection.client.end());
    await connection.client.query("SET sql_mode = ''");
    return connection;
  }

  beforeAll(async () => {
    server = (await start())!;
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
      const waits = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'";
      await expect.poll(async () => (await older.query(waits))[0]).toMatchObject([{ Value: '1' }]);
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

  describe.each(['the procedure', 'raiseMark', 'SqlFenceStore'])(
    'after a write through %s',
    (way) => {
      it.each(['first', 'later'])('a snapshot from before that %s write fails', async (which) => {
        const [older, { client }] = [await connect(), await connect()];
        const name = `${way} ${which}`;
        const write = () => older.client.query('UPDATE stock SET books = books - 1');
        async function sell(): Promise<unknown> {
          if (way === 'SqlFenceStore') return older.store.guard(name, 41, write);
          await older.client.query('START TRANSACTION');
          await (way === 'raiseMark' ? raise : call)(older.client, name, 41);
          await write();
          return older.client.query('COMMIT');
        }
        if (which === 'later') await sell();
        await client.query('START TRANSACTION');
        const books = Number(await value(client, 'SELECT books FROM stock'));
        await sell();
        expect([await call(client, name, 40), await raise(client, name, 40)]).toEqual([
          'LS001',
          41,
        ]);
        expect.soft(await call(client, name, 42)).toBe('40001');
        await expect(raise(client, name, 42)).rejects.toThrow('repeat the transaction');
        expect(await call(client, name, 42)).toBe('40001');
        await client.query('ROLLBACK AND CHAIN');
        // An early read is harmless if no other transaction passes the fence meanwhile.
        expect(await value(client, 'SELECT books FROM stock')).toBe(books - 1);
        expect([await call(client, name, 42), await raise(client, name, 42)]).toEqual(['ok', 42]);
      });
    },
  );

  it.each([
    ['REPEATABLE READ', '40001'],
    ['READ COMMITTED', 'ok'],
    ['SERIALIZABLE', 'ok'],
  ])('%s: a second fence that another transaction passed meanwhile is %s', async (level, end) => {
    const [{ client }, { client: other }] = [await connect(), await connect()];
    await client.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
    await client.query('START TRANSACTION');
    expect([await call(client, `1 ${level}`, 1), await fence(other, `2 ${level}`, 1)]).toEqual([
      'ok',
      'ok',
    ]);
    expect(await call(client, `2 ${level}`, 2)).toBe(end);
  });

  it('transactions that call the fence first never fail, however they overlap', async () => {
    const work = async (_: unknown, worker: number): Promise<void> => {
      const { client, store } = await connect();
      for (let round = 0; round < 30; round++) {
        const name = `busy ${worker % 2} ${round % 10}`;
        expect(await fence(client, name, 1)).toBe('ok');
        await store.guard(name, 1, async () => undefined);
        await client.query('START TRANSACTION');
        expect(await raise(client, name, 1)).toBe(1);
        await client.query('COMMIT');
      }
    };
    await Promise.all(Array.from({ length: 6 }, work));
  });

  it("upgrades 0.4.0's SQL, and keeps its marks and grants", async (context) => {
    const { client } = await connectToNew('early');
    const [sql, check] = [await fenceSql('mysql'), await fenceSql('mysql', '--check')];
    pipe(
      `${firstFenceSql(context, 'mysql')}
      CREATE USER keeper@localhost, 'o''app'@localhost; CREATE ROLE seller;
      GRANT ALL ON early.* TO keeper@localhost;
      GRANT EXECUTE ON PROCEDURE lockstep_fence TO seller;
      GRANT EXECUTE, ALTER ROUTINE ON PROCEDURE lockstep_fence TO 'o''app'@localhost WITH GRANT OPTION`,
      'early',
    );
    const grants = `SELECT GROUP_CONCAT(User, Host, Proc_priv ORDER BY User) FROM mysql.procs_priv
      WHERE Db = 'early'`;
    const before = await value(client, grants);
    expect(() => pipe(sql, 'early', 'keeper')).toThrow('as an administrator');
    expect(await fence(client, 'stock', 42)).toBe('ok');
    expect(() => pipe(check, 'early')).toThrow('missing or outdated');
    pipe(sql, 'early');
    pipe(sql + check, 'early', 'keeper');
    expect([await fence(client, 'stock', 41), await value(client, grants)]).toEqual([
      'LS001',
      before,
    ]);
  });

  it.for([
    ['delimiter', ''],
    ['line', '\n'],
  ] as const)('applies through a tool that splits by %s', async ([name, after], context) => {
    const { client } = await connectToNew(`by_${name}`);
    const [sql, check] = [await fenceSql('mysql'), await fenceSql('mysql', '--check')];
    for (const one of [sql, sql, check]) await sendPieces(client, one, after);
    expect(await fence(client, 'stock', 42)).toBe('ok');
    const first = (await fenceSql('mysql', '--remove')) + firstFenceSql(context, 'mysql');
    await sendPieces(client, first, after);
    await expect(sendPieces(client, sql, after)).rejects.toThrow('with the mysql client');
    expect(await fence(client, 'stock', 41)).toBe('LS001');
  });

  it.runIf(isLong)('nothing starts again with empty marks after Alembic drops them', async () => {
    const { client, store } = await connectToNew('migrated');
    const sql = await fenceSql('mysql');
    pipe(sql, 'migrated');
    migrate(`mysql+pymysql://${username}@/migrated?unix_socket=${server.address}`);
    expect(() => pipe(sql, 'migrated')).toThrow('lockstep_fences is missing');
    await expect(store.create()).rejects.toThrow('lockstep_fences is missing');
    expect(await fence(client, 'stock', 41)).toBe('42S02');
    pipe((await fenceSql('mysql', '--remove')) + sql, 'migrated');
    expect(await fence(client, 'stock', 43)).toBe('ok');
  });

  it('--check fails unless everything is in place', async () => {
    await connectToNew('checked');
    const check = await fenceSql('mysql', '--check');
    pipe((await fenceSql('mysql')) + check, 'checked');
    for (const [damage, message] of [
      ['DROP PROCEDURE lockstep_fence', 'missing or outdated'],
      ['ALTER TABLE lockstep_fences DROP PRIMARY KEY', 'primary key'],
      ['ALTER TABLE lockstep_fences ENGINE = MyISAM', 'InnoDB'],
      ['DROP TABLE lockstep_fences', 'lockstep_fences is missing'],
    ]) {
      expect(() => pipe(`${damage};\n${check}`, 'checked')).toThrow(
        new RegExp(`ERROR.*${message}`),
      );
    }
  });

  it("the guide's restore keeps the marks", async () => {
    const { client } = await connect();
    const flags = `--no-defaults --socket=${server.address} --user=${username}`;
    const shell = (script: string): void =>
      pipeTo(
        ['bash', '-e'],
        `cd "$(dirname ${server.address})"\n${script.replaceAll(/^mysql\w*/gm, `${programs}/$& ${flags}`)}`,
      );
    await fence(client, 'dumped', 41);
    shell(`mysqldump ${dumpFlag} --routines shop > shop.sql`);
    await fence(client, 'dumped', 42);
    shell(guideBlock('# MySQL'));
    await apply('--check');
    expect([await fence(client, 'dumped', 41), await fence(client, 'dumped', 42)]).toEqual([
      'LS001',
      'ok',
    ]);
  });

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
}
