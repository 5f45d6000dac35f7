import { existsSync } from 'node:fs';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { postgresql } from '../../../packages/fencing/examples/postgresql.ts';
import type { Running } from '../../../packages/fencing/examples/resource.ts';
import {
  fenceTransaction,
  raiseMark,
  SqlFenceStore,
  StaleTokenError,
} from '../../../packages/fencing/src/index.ts';
import { isLong } from '../../support/rounds.ts';
import { fenceSql, pipeTo, psql, TOKEN_MAX } from './apply.ts';
import { startPgBouncer } from './pgbouncer.ts';

const SELL = 'UPDATE stock SET books = books - 1';
const fence = (token: number | string, resource = 'stock'): string =>
  `SELECT lockstep_fence('${resource}', ${token})`;

const KEEP_OFFER = `SELECT set_config(name, current_setting(name), false)
  FROM concat('lockstep.offers_', hashtext('stock') & 255) AS name`;
const MANY_FENCES = `SELECT lockstep_fence('stock' || n, 99) FROM generate_series(1, 2000) AS n`;

/** `ok`, or the SQLSTATE. Several statements in one text are one transaction. */
const outcome = (client: pg.Client, text: string, values?: unknown[]): Promise<string> =>
  client.query(text, values).then(
    () => 'ok',
    (error: pg.DatabaseError) => error.code!,
  );

async function outcomes(client: pg.Client, ...texts: string[]): Promise<string[]> {
  const all = [];
  for (const text of texts) all.push(await outcome(client, text));
  return all;
}

const column = async (client: pg.Client, text: string): Promise<unknown[]> =>
  (await client.query({ text, rowMode: 'array' })).rows.flat();

it.each([
  ['mysql --table stock', 'only postgresql has the trigger'],
  ['postgresql --resource stock', 'resource of a --table'],
  ['postgresql --table stock --resource=', '1 to 2000 bytes'],
  [`postgresql --table stock --resource ${'é'.repeat(1001)}`, '1 to 2000 bytes'],
  [`postgresql --table ${'é'.repeat(32)}`, 'only 63 bytes'],
  [`postgresql --table ${'s'.repeat(64)}.stock`, 'only 63 bytes'],
  ['postgresql --table public.lockstep_fences', 'stores the marks'],
  ...['', '.a', 'a.', 'a.b.c', '"a', '"a"b', '""'].map((name) => [
    `postgresql --table=${name}`,
    'write TABLE or SCHEMA.TABLE',
  ]),
])('refuses the flags of case %#', async (line, message) => {
  await expect(fenceSql(...line.split(' '))).rejects.toThrow(message);
});

describe.runIf(existsSync('/usr/lib/postgresql') || process.env.CI)('PostgreSQL', () => {
  let server: Running;
  let db: pg.Client;
  /** Each test has a schema of its own, which is its search path. */
  let schema = '';
  let count = 0;

  beforeAll(async () => {
    server = (await postgresql.start(true, ''))!;
    const create = `CREATE DATABASE shop TEMPLATE template0 ENCODING 'UTF8'`;
    pipeTo(psql(server.address, 'postgres'), create);
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    schema = `s${++count}`;
    db = await connect();
    await db.query(`CREATE SCHEMA ${schema}; CREATE TABLE stock AS SELECT 10 AS books`);
  });

  async function connect(config: pg.ClientConfig = {}): Promise<pg.Client> {
    const client = new pg.Client({
      ...{ host: server.address, port: 5432, user: 'postgres', database: 'shop' },
      ...{ options: `-c search_path=${schema}`, ...config },
    });
    await client.connect();
    onTestFinished(() => client.end());
    return client;
  }

  async function apply(words: string[], client = db): Promise<void> {
    await client.query(await fenceSql('postgresql', ...words));
  }

  const storeOn = (client: pg.Client): SqlFenceStore =>
    new SqlFenceStore('postgresql', async (text, all) => (await client.query(text, [...all])).rows);

  async function untilOneWaits(): Promise<void> {
    const waiting = 'SELECT count(*)::int FROM pg_locks WHERE NOT granted';
    await expect.poll(() => column(db, waiting)).toEqual([1]);
  }

  it('passes the same and higher tokens, and refuses lower and invalid ones', async () => {
    await apply([]);
    const tokens = [9, 9, 10, 9, 'NULL', 0, -1, TOKEN_MAX + 1, 10, TOKEN_MAX, TOKEN_MAX - 1];
    expect((await outcomes(db, ...tokens.map((token) => fence(token)))).join(' ')).toBe(
      'ok ok ok LS001 22023 22023 22023 22023 ok ok LS001',
    );
    expect(await outcome(db, 'SELECT lockstep_fence(NULL, 1)')).toBe('22023');
    expect(await outcomes(db, fence(1.5, 'b'), fence(1e30, 'b'))).toEqual(['42883', '42883']);
    expect(await outcomes(db, fence(1, 'Stock'), SELL)).toEqual(['ok', 'ok']);
    await expect(db.query(fence(3))).rejects.toThrow(
      `Stale token 3 for 'stock', highest is ${TOKEN_MAX}`,
    );
  });

  it('shares its marks with SqlFenceStore, whose transactions pass the trigger', async () => {
    const store = storeOn(db);
    await store.create();
    await store.guard('stock', 5, () => db.query(SELL));
    await apply(['--table', 'stock']);
    expect(await outcomes(db, fence(4), `${fence(6)}; ${SELL}`)).toEqual(['LS001', 'ok']);
    await expect(store.guard('stock', 5, () => db.query(SELL))).rejects.toThrow(StaleTokenError);
    await store.guard('stock', 7, () => db.query(SELL));
    expect(await column(db, 'SELECT books FROM stock')).toEqual([7]);

    // A program that ignores the mark that `raiseMark` returns.
    const { text, values } = raiseMark('postgresql', 'stock', 6)[0]!;
    await db.query('BEGIN');
    await db.query(text, [...values]);
    expect(await outcome(db, SELL)).toBe('LS001');
  });

  it('refuses each kind of write without the fence of its resource', async () => {
    await apply(['--table', 'stock', '--resource', 'shop']);
    await db.query('CREATE VIEW shelf AS SELECT * FROM stock');
    const writes = [
      SELL,
      'UPDATE shelf SET books = 1',
      'MERGE INTO stock USING (SELECT 1) one ON true WHEN MATCHED THEN UPDATE SET books = 2',
      'WITH gone AS (DELETE FROM stock RETURNING *) SELECT * FROM gone',
      'TRUNCATE stock',
      'INSERT INTO stock VALUES (3), (4)',
      'DELETE FROM stock WHERE books = 4',
    ];
    for (const write of writes) {
      const tried = [write, `${fence(1)}; ${write}`, `${fence(1, 'shop')}; ${write}`];
      expect(await outcomes(db, ...tried), write).toEqual(['LS002', 'LS002', 'ok']);
    }
    const copy = (first: string): void =>
      pipeTo(
        psql(server.address, 'shop'),
        `SET search_path = ${schema}; BEGIN; ${first}; COPY stock FROM STDIN;\n5\n\\.\nCOMMIT;`,
      );
    expect(() => copy('SELECT')).toThrow(/INSERT on stock refused.*lockstep_fence\('shop'/s);
    copy(fence(1, 'shop'));
    expect(await column(db, 'SELECT books FROM stock ORDER BY 1')).toEqual([3, 5]);
  });

  it.each([
    ['autocommit', [fence(1)], 'LS002'],
    ['a commit', ['BEGIN', fence(1), 'COMMIT', 'BEGIN'], 'LS002'],
    ['a chained commit', ['BEGIN', fence(1), 'COMMIT AND CHAIN'], 'LS002'],
    ['a rollback', [fence(1), 'BEGIN', fence(1), 'ROLLBACK'], 'LS002'],
    ['an undone savepoint', [fence(1), 'BEGIN; SAVEPOINT s', fence(1), 'ROLLBACK TO s'], 'LS002'],
    ['a caught refusal', [fence(2), 'BEGIN; SAVEPOINT s', fence(1), 'ROLLBACK TO s'], 'LS002'],
    ['an ignored refusal', [fence(2), 'BEGIN', fence(1)], '25P02'],
    ['a setting that a pooler carries over', [`${fence(1)}; ${KEEP_OFFER}`], 'LS002'],
    ['a released savepoint', ['BEGIN; SAVEPOINT s', fence(1), 'RELEASE s'], 'ok'],
    ['a later savepoint', ['BEGIN', fence(1), 'SAVEPOINT s', fence(2), 'ROLLBACK TO s'], 'ok'],
    ['several fences', ['BEGIN', fence(1), fence(12), fence(12), MANY_FENCES], 'ok'],
    ['only other fences', [fence(99), 'BEGIN', MANY_FENCES], 'LS002'],
  ])('a write after %s', async (_, before, expected) => {
    await apply(['--table', 'stock']);
    for (const one of await outcomes(db, ...before)) expect(one).toMatch(/^(ok|LS001)$/);
    expect(await outcome(db, SELL)).toBe(expected);
  });

  describe.each(['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'])('%s', (level) => {
    const begin = `BEGIN ISOLATION LEVEL ${level}`;
    const hasSnapshot = level !== 'READ COMMITTED';
    let older: pg.Client;
    let newer: pg.Client;
    beforeEach(async () => {
      await apply(['--table', 'stock']);
      [older, newer] = [await connect(), await connect()];
    });

    it.each(['first', 'later'])('refuses a %s transaction that began too early', async (which) => {
      if (which === 'later') await older.query(fence(1));
      await older.query(`${begin}; SELECT * FROM stock`);
      await newer.query(`${begin}; ${fence(2)}`);
      const late = outcome(older, fence(1));
      await untilOneWaits();
      await newer.query('COMMIT');
      expect(await late).toBe(hasSnapshot ? '40001' : 'LS001');
      expect(await outcome(older, `ROLLBACK; ${begin}; ${fence(1)}`)).toBe('LS001');
    });

    it('the new holder never reads from before a write that had passed', async () => {
      await older.query(fence(1));
      await older.query(`${begin}; ${fence(1)}`);
      const passing = outcome(newer, `${begin}; ${fence(2)}`);
      await untilOneWaits();
      await older.query(`${SELL}; COMMIT`);
      expect(await passing).toBe(hasSnapshot ? '40001' : 'ok');
      if (hasSnapshot) await newer.query(`ROLLBACK; ${begin}; ${fence(2)}`);
      expect(await column(newer, 'SELECT books FROM stock')).toEqual([9]);
    });
  });

  it('covers partitions, also later ones, and child tables', async () => {
    await db.query(`
      CREATE TABLE sales (n int) PARTITION BY RANGE (n);
      CREATE TABLE low PARTITION OF sales FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (n);
      CREATE TABLE lowest PARTITION OF low DEFAULT;
      CREATE TABLE used () INHERITS (stock)`);
    const tables = ['--table', 'sales', '--table', 'stock', '--resource', 'stock'];
    await apply(tables);
    await db.query('CREATE TABLE later PARTITION OF sales DEFAULT');
    const writes = [
      ...['sales', 'low', 'lowest', 'used'].map((name) => `INSERT INTO ${name} VALUES (1)`),
      ...['INSERT INTO later VALUES (11)', 'UPDATE sales SET n = 12'],
      ...['sales', 'low', 'lowest', 'used'].map((name) => `TRUNCATE ${name}`),
    ];
    for (const write of writes) {
      expect(await outcomes(db, write, `${fence(1)}; ${write}`), write).toEqual(['LS002', 'ok']);
    }
    await apply(tables);
    expect(await outcome(db, 'TRUNCATE later')).toBe('LS002');
    await expect(apply(['--table', 'low', '--remove'])).rejects.toThrow('on table sales');
    expect(await outcome(db, 'TRUNCATE lowest')).toBe('LS002');

    await apply([...tables, '--remove']);
    expect(new Set(await outcomes(db, ...writes))).toEqual(new Set(['ok']));
    await apply(['--table', 'lowest']);
    const inserts = [1, 11].map((n) => `INSERT INTO sales VALUES (${n})`);
    expect(await outcomes(db, ...inserts)).toEqual(['LS002', 'ok']);
  });

  it('uses one table of marks, whatever the search path is', async () => {
    await storeOn(db).create();
    await db.query(`INSERT INTO lockstep_fences VALUES ('stock', 5); CREATE SCHEMA "Fir$$t"`);
    const path = `"Fir$$t",${schema}`;
    const admin = await connect({ options: `-c search_path=${path}` });
    // A migration that goes on in the same transaction keeps its search path.
    await admin.query('BEGIN');
    await apply(['--table', 'stock'], admin);
    expect(await column(admin, 'SHOW search_path')).toEqual([path]);
    await admin.query('COMMIT; SET search_path = "Fir$$t"');
    const other = await connect({ options: '-c search_path=' });
    await other.query(
      'CREATE TEMP TABLE lockstep_fences (resource text PRIMARY KEY, token bigint)',
    );
    const sell = (token: number): string =>
      `SELECT ${schema}.lockstep_fence('stock', ${token}); UPDATE ${schema}.stock SET books = 1`;
    expect(await outcomes(other, sell(4), sell(5))).toEqual(['LS001', 'ok']);

    // Another schema's fence neither replaces this one nor passes for it.
    const elsewhere = apply(['--table', `${schema}.stock`], admin);
    await expect(elsewhere).rejects.toThrow(`fenced by the marks in schema ${schema}`);
    await db.query('CREATE TABLE "Fir$$t".stock (books int)');
    await apply(['--table', 'stock'], admin);
    const both = `SELECT "Fir$$t".lockstep_fence('stock', 5); ${SELL}`;
    expect(await outcome(db, both)).toBe('LS002');
  });

  it('is applied by an ordinary owner, and used by a role with the documented grant', async () => {
    await db.query(`
      CREATE ROLE keeper LOGIN; CREATE ROLE clerk LOGIN;
      ALTER SCHEMA ${schema} OWNER TO keeper; ALTER TABLE stock OWNER TO keeper;
      GRANT USAGE ON SCHEMA ${schema} TO clerk; GRANT SELECT, UPDATE ON stock TO clerk`);
    const [keeper, clerk] = [await connect({ user: 'keeper' }), await connect({ user: 'clerk' })];
    const sql = await fenceSql('postgresql', '--table', 'stock');
    await keeper.query(sql);
    expect(await outcomes(clerk, SELL, fence(TOKEN_MAX))).toEqual(['LS002', '42501']);
    await keeper.query(/GRANT .*/.exec(sql)![0].replace('ROLE_NAME', 'clerk'));
    await keeper.query(sql);
    const tried = [SELL, `${fence(2)}; ${SELL}`, fence(1)];
    expect(await outcomes(clerk, ...tried)).toEqual(['LS002', 'ok', 'LS001']);
  });

  describe('with a resource for each row', () => {
    const FLAGS = ['--table', 'accounts', '--resource', 'account:{id}'];
    const PAY = 'UPDATE accounts SET n = n + 1';
    beforeEach(async () => {
      await db.query(`CREATE TABLE accounts (id int UNIQUE, n int) PARTITION BY LIST (id);
        CREATE TABLE first PARTITION OF accounts FOR VALUES IN (1);
        CREATE TABLE rest PARTITION OF accounts DEFAULT;
        INSERT INTO accounts VALUES (1, 0), (2, 0)`);
      await apply(['--table', 'accounts']);
      await apply(FLAGS);
    });

    it('needs the fence of each row, as it was and as it becomes', async () => {
      const cases: [string, ...number[]][] = [
        [`${PAY} WHERE id = 1`, 1],
        [PAY, 1, 2],
        ['UPDATE first SET n = 5', 1],
        ['INSERT INTO accounts VALUES (3, NULL)', 3],
        ['INSERT INTO accounts VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET n = 1', 3],
        ['UPDATE accounts SET id = 4 WHERE id = 3', 3, 4],
        ['UPDATE accounts SET id = 5 WHERE id = 1', 1, 5],
        ['DELETE FROM accounts WHERE id = 4', 4],
      ];
      const after = (ids: unknown[], write: string) =>
        outcome(db, [...ids.map((id) => fence(7, `account:${id}`)), write].join(';'));
      for (const [write, ...ids] of cases) {
        for (const at of ids.keys())
          expect(await after(ids.with(at, 9), write), write).toBe('LS002');
        expect(await after(ids, write), write).toBe('ok');
      }
      for (const write of [
        'TRUNCATE accounts',
        'TRUNCATE rest',
        'INSERT INTO rest VALUES (NULL)',
      ]) {
        expect(await after(['', 2, 5], write), write).toBe('LS002');
      }
    });

    it('is checked and removed', async () => {
      await apply(['--check']);
      await apply(['--check', ...FLAGS]);
      await expect(apply(['--check', ...FLAGS.with(3, 'a:{n}')])).rejects.toThrow("'a:{n}'");
      await db.query('ALTER TABLE rest DISABLE TRIGGER lockstep_fence_row');
      await expect(apply(['--check'])).rejects.toThrow('rest lacks');
      await apply(['--remove', '--table', 'accounts']);
      expect(await outcome(db, PAY)).toBe('ok');
    });

    it('takes several columns, generated ones and literal braces, and no unknown column', async () => {
      await expect(apply(FLAGS.with(3, '{ID}'))).rejects.toThrow('has no column "ID"');
      await db.query(`ALTER TABLE stock ADD "It's %" int GENERATED ALWAYS AS (books * 2) STORED`);
      await apply(['--table', 'stock', '--resource', "{{a}}📚{books}{It's %}}"]);
      const [before, after] = [fence(1, '{a}📚1020}'), fence(1, '{a}📚918}')];
      expect(await outcome(db, `${before}; ${SELL}`)).toBe('LS002');
      expect(await outcome(db, `${before}; ${after}; ${SELL}`)).toBe('ok');
    });

    it.each(['pg', 'Knex', 'Drizzle'] as const)('fences a transaction of %s', async (library) => {
      const connection = { host: server.address, port: 5432, user: 'postgres', database: 'shop' };
      const builder = knex({ client: 'pg', connection, searchPath: schema });
      onTestFinished(() => builder.destroy());
      const pay = async (token: number, run: (sql: string) => unknown) => {
        await fenceTransaction('postgresql', run, { names: ['account:2', 'account:1'], token });
        await run(PAY);
      };
      const transfer = {
        pg: (token: number) =>
          db
            .query('BEGIN')
            .then(() => pay(token, (sql) => db.query(sql)))
            .finally(() => db.query('END')),
        Knex: (token: number) => builder.transaction((tx) => pay(token, (sql) => tx.raw(sql))),
        Drizzle: (token: number) =>
          drizzle(db).transaction((tx) => pay(token, (sql) => tx.execute(sql))),
      }[library];
      await transfer(8);
      await expect(transfer(7)).rejects.toThrow(StaleTokenError);
      await expect(pay(9, (sql) => builder.raw(sql))).rejects.toThrow('needs an open');
      expect(await column(db, 'SELECT n FROM accounts')).toEqual([1, 1]);
    });
  });

  it('takes every name as it is written', async () => {
    const names = [
      ...['Stock', 'select', 'a b', 'st"ock', "it's", 'a\\', '$lockstep$', '$body$ $$', '%s %I ?'],
      ...[':USER', ":'USER'", 'a\n\\q\n', '`pwd`', 'a; -- /*', 'Bücher📚', 'x'.repeat(63)],
    ];
    const quoted = pg.escapeIdentifier;
    const cases = [
      ...names.map((name) => ({ flag: name, table: quoted(name), resource: name })),
      { flag: 'My Shop.Or$ders', table: '"My Shop"."Or$ders"', resource: 'Or$ders' },
      { flag: '"My Shop"."""a.b"', table: '"My Shop"."""a.b"', resource: '"a.b' },
    ];
    await db.query('CREATE SCHEMA "My Shop"');
    for (const { table } of cases) await db.query(`CREATE TABLE ${table} (n int)`);
    const flags = cases.map(({ flag }) => `--table=${flag}`);
    pipeTo(psql(server.address, 'shop'), await fenceSql('postgresql', ...flags), {
      PGCLIENTENCODING: 'SJIS',
      PGOPTIONS: `-c search_path=${schema} -c standard_conforming_strings=off`,
    });
    const resource = names.join('').repeat(10);
    await apply(['--table', 'stock', '--resource', resource]);
    for (const one of [...cases, { table: 'stock', resource }]) {
      const write = `INSERT INTO ${one.table} VALUES (1)`;
      const fenced = `SELECT lockstep_fence(${pg.escapeLiteral(one.resource)}, 1); ${write}`;
      expect(await outcomes(db, write, fenced), one.table).toEqual(['LS002', 'ok']);
    }
    await apply([...flags, '--table', 'stock', '--remove']);
    await apply(['--remove']);
  });

  it('changes nothing if one of the tables is missing or is a view', async () => {
    await db.query('CREATE VIEW shelf AS SELECT * FROM stock');
    await expect(apply(['--table=stock', '--table=STOCK'])).rejects.toThrow(
      '"STOCK" does not exist',
    );
    await expect(apply(['--table=stock', '--table=shelf'])).rejects.toThrow('is a view');
    expect(await outcomes(db, SELL, 'TABLE lockstep_fences')).toEqual(['ok', '42P01']);
  });

  it("applies and removes twice, and keeps the marks and other tables' triggers", async () => {
    const twice = async (...words: string[]): Promise<void> => {
      await apply(words);
      await apply(words);
    };
    await db.query('CREATE TABLE orders (n int)');
    await twice('--table', 'stock', '--table', 'orders');
    await db.query(fence(5));
    await apply([]);
    await twice('--table', 'stock', '--remove');
    await expect(apply(['--remove'])).rejects.toThrow('still need lockstep_fence: orders');
    const order = 'INSERT INTO orders VALUES (1)';
    const tried = [SELL, order, `${fence(1, 'orders')}; ${order}`, fence(4)];
    expect(await outcomes(db, ...tried)).toEqual(['ok', 'LS002', 'ok', 'LS001']);

    await apply(['--table', 'orders', '--remove']);
    await twice('--remove');
    const functions = `SELECT proname FROM pg_proc WHERE pronamespace = '${schema}'::regnamespace`;
    expect(await column(db, functions)).toEqual([]);
    await expect(storeOn(db).guard('stock', 4, async () => 0)).rejects.toThrow(StaleTokenError);
    await apply([]);
    expect(await outcome(db, fence(4))).toBe('LS001');
  });

  it.runIf(isLong)('behind PgBouncer, a client gets no pass from the one before it', async () => {
    await apply(['--table', 'stock']);
    const port = await startPgBouncer(server.address, schema);
    const pooled = { host: '127.0.0.1', port, options: '' };
    const [holder, other] = [await connect(pooled), await connect(pooled)];
    const backend = 'SELECT pg_backend_pid()';
    expect(await column(holder, backend)).toEqual(await column(other, backend));
    expect(await outcomes(holder, 'BEGIN', fence(2), SELL, 'COMMIT')).toEqual(Array(4).fill('ok'));
    expect(await outcomes(other, SELL, fence(1))).toEqual(['LS002', 'LS001']);
  });
});
