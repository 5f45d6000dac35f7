import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { guardedUpdate, type Query, raiseMark, SqlFenceStore } from '../src/index.ts';
import { testTransactions } from './sql-suite.ts';
import { testFenceStore } from './suite.ts';

describe('marks in SQLite', () => {
  const directory = temporaryDirectory(afterAll, 'fences-sql-');
  const database = new DatabaseSync(join(directory, 'shop.db'));
  const query: Query = async (text, values) =>
    database.prepare(text).all(...(values as never[])) as never;
  const store = new SqlFenceStore('sqlite', query);

  beforeAll(async () => {
    await store.create();
    database.exec(
      'CREATE TABLE stock (id TEXT PRIMARY KEY, n INT, fencing_token BIGINT NOT NULL DEFAULT 0)',
    );
    database.exec("INSERT INTO stock (id, n) VALUES ('book', 10)");
  });
  afterAll(() => {
    database.close();
  });

  testFenceStore(async () => {
    database.exec('DELETE FROM lockstep_fences');
    return store;
  });

  testTransactions('sqlite', async () => ({ store, run: (text) => query(text, []) }));

  it('undoes the writes of work that fails', async () => {
    const work = async () => {
      await query("UPDATE stock SET n = 0 WHERE id = 'book'", []);
      throw new Error('no more paper');
    };
    await expect(store.guard('printer', 1, work)).rejects.toThrow('no more paper');
    expect(database.isTransaction).toBe(false);
    expect(database.prepare('SELECT n FROM stock').all()).toEqual([{ n: 10 }]);
  });

  it('one statement checks and writes a row', () => {
    const update = (token: number, n: number): number => {
      const row = { table: 'main.stock', set: { n }, where: { id: 'book' }, token };
      const { text, values } = guardedUpdate('sqlite', row);
      return database.prepare(text).run(...(values as never[])).changes;
    };
    expect([update(3, 7), update(2, 9), update(3, 6)]).toEqual([1, 0, 1]);
    expect(database.prepare('SELECT n, fencing_token FROM stock').all()).toEqual([
      { n: 6, fencing_token: 3 },
    ]);
  });
});

it('each dialect has its places and quotes', () => {
  const update = { table: 'shop.st"o`ck', set: { n: 7 }, where: { id: 'book' }, token: 3 };
  expect(guardedUpdate('postgresql', update)).toEqual({
    text:
      'UPDATE "shop"."st""o`ck" SET "n" = $1, "fencing_token" = $2 ' +
      'WHERE "id" = $3 AND "fencing_token" <= $4',
    values: [7, 3, 'book', 3],
  });
  expect(guardedUpdate('mysql', update).text).toBe(
    'UPDATE `shop`.`st"o``ck` SET `n` = ?, `fencing_token` = ? WHERE `id` = ? AND `fencing_token` <= ?',
  );
  const calls = expect.stringMatching(/^lockstep_calls#[0-9a-f]{64}$/);
  expect(raiseMark('mysql', 'stock', 3).map(({ values }) => values)).toEqual([
    ['stock', 3, calls],
    ['stock'],
    [calls],
    [calls, 'stock', 3],
    ['stock'],
  ]);
  expect(() => guardedUpdate('sqlite', { ...update, where: {} })).toThrow(TypeError);
});
