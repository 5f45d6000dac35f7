import { expect, it } from 'vitest';
import {
  type Dialect,
  fenceRequests,
  fenceTransaction,
  type SqlFenceStore,
  StaleTokenError,
} from '../src/index.ts';
import { serve, signal } from './serve.ts';

interface Connection {
  readonly store: SqlFenceStore;
  /** Returns the rows. */
  run(text: string): Promise<unknown>;
}

const DEBIT = 'UPDATE purses SET n = n - 30 WHERE id = 1';
const CREDIT = 'UPDATE purses SET n = n + 30 WHERE id = 2';
const fail = () => Promise.reject(new Error('no credit'));

/** How fences and transactions combine, in every database. */
export function testTransactions(dialect: Dialect, connect: () => Promise<Connection>): void {
  async function open() {
    const { store, run } = await connect();
    await run('DROP TABLE IF EXISTS purses');
    await run('CREATE TABLE purses (id INT PRIMARY KEY, n INT)');
    await run('INSERT INTO purses VALUES (1, 100), (2, 100)');
    const balances = async () =>
      ((await run('SELECT n FROM purses ORDER BY id')) as { n: number }[]).map(({ n }) => n);
    return { store, run, balances };
  }

  const begins = { postgresql: [], mysql: ['SET autocommit = 0'], sqlite: ['SAVEPOINT mine'] };
  it.each(['BEGIN', ...begins[dialect]])('never ends the transaction of %s', async (begin) => {
    const { store, run, balances } = await open();
    await run(begin);
    await run(DEBIT);
    const refusal = await store.guard('purse', 1, fail).catch(String);
    await store.highest('purse');
    await store.create().catch(() => undefined);
    expect(await balances()).toEqual([70, 100]);
    await run('ROLLBACK');
    expect(await balances()).toEqual([100, 100]);
    expect(refusal).toContain('fenceTransaction');
    if (dialect === 'mysql') await run('ROLLBACK');
    await store.highest('purse');
    await store.guard('purse', 1, () => run(CREDIT));
    expect(await balances()).toEqual([100, 130]);
  });

  it('nested guards commit together or not at all', async () => {
    const { store, run, balances } = await open();
    const transfer = (credit: () => Promise<unknown>) =>
      store.guard('from', 1, () => run(DEBIT).then(credit));
    const credit = () => store.guard('to', 1, () => run(CREDIT));
    const failing = () => store.guard('to', 1, () => run(CREDIT).then(() => run('nonsense')));
    await expect(transfer(failing)).rejects.toThrow('nonsense');
    await expect(transfer(() => credit().then(fail))).rejects.toThrow('no credit');
    expect(await balances()).toEqual([100, 100]);
    const caught = transfer(() => Promise.allSettled([failing(), credit()]));
    await expect(caught).rejects.toThrow('nested guard failed');
    await transfer(credit);
    expect(await balances()).toEqual([70, 130]);
  });

  it('commits no half of a transfer that ran beside a failing nested guard', async () => {
    const { store, run, balances } = await open();
    const [started, debited] = [signal(), signal()];
    const transfer = store.guard('from', 1, async () => {
      const audit = store.guard('audit', 1, () => {
        started.resolve();
        return debited.promise.then(fail);
      });
      await started.promise;
      await run(DEBIT);
      debited.resolve();
      await audit.catch(() => undefined);
      await run(CREDIT);
    });
    const outcome = await transfer.catch(String);
    expect(await balances()).toEqual([100, 100]);
    expect(outcome).toContain('nested guard failed');
  });

  it('one request passes two nested fences', async () => {
    const { store, run, balances } = await open();
    const [outer, inner] = ['h1', 'h2'].map((id) => fenceRequests({ store, resource: () => id }));
    const { status } = await serve((request, response) =>
      outer!(request, response, () =>
        inner!(request, response, () => run(DEBIT).then(() => response.end())),
      ),
    );
    expect([await status('/', 2), await status('/', 1)]).toEqual([200, 412]);
    expect(await balances()).toEqual([70, 100]);
  });

  it("fenceTransaction fences the caller's transaction, and leaves it open", async () => {
    const { store, run, balances } = await open();
    const names = ["it's ? $1 \\ :a 📚", 'x'.repeat(300)];
    for (const end of ['ROLLBACK', 'COMMIT']) {
      await run('BEGIN');
      await run(DEBIT);
      await fenceTransaction(dialect, run, { names, token: 2 ** 50 });
      await run(end);
    }
    expect(await balances()).toEqual([70, 100]);
    for (const name of names) expect(await store.highest(name)).toBe(2 ** 50);
    const fresh = { names: ['fresh'], token: 1 };
    await run('BEGIN');
    const stale = fenceTransaction(dialect, run, fresh, { names, token: 2 ** 50 - 1 });
    await expect(stale).rejects.toThrow(StaleTokenError);
    await expect(fenceTransaction(dialect, async () => undefined, fresh)).rejects.toThrow('rows');
    await run('ROLLBACK');
    await expect(fenceTransaction(dialect, run, fresh)).rejects.toThrow('needs an open');
    for (const holds of [[], [7], [{ names: [], token: 1 }], [{ names: ['a'] }]]) {
      await expect(fenceTransaction(dialect, run, ...(holds as []))).rejects.toThrow(TypeError);
    }
  });
}
