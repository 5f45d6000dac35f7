// The PostgreSQL fence through migrations, dumps and restores.
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { connect, postgresql } from '../../../packages/fencing/examples/postgresql.ts';
import type { Running } from '../../../packages/fencing/examples/resource.ts';
import { isLong } from '../../support/rounds.ts';
import { migrate } from './alembic.ts';
import { fenceSql, firstFenceSql, guideBlock, pipeTo } from './apply.ts';

const SELL = 'UPDATE stock SET books = books - 1';
const DROP = 'DROP TABLE lockstep_fences';
const STOCK = '--table=stock';

describe.runIf(existsSync('/usr/lib/postgresql') || process.env.CI)('PostgreSQL', () => {
  let server: Running;
  let db: Awaited<ReturnType<typeof connect>>;

  const run = (text: string) => db.client.query(text);
  const apply = async (...words: string[]) => run(await fenceSql('postgresql', ...words));
  const sell = (token: number) => run(`SELECT lockstep_fence('stock', ${token}); ${SELL}`);
  const shell = (script: string, env: NodeJS.ProcessEnv = {}): void =>
    pipeTo(['bash', '-e'], `cd "$PGHOST"\n${script.replaceAll(/ shop(?!\.)/g, ' postgres')}`, {
      ...{ PGHOST: server.address, PGPORT: '5432', PGUSER: 'postgres' },
      ...env,
    });

  async function expectFenced(): Promise<void> {
    await expect(sell(41)).rejects.toThrow('highest is 42');
    await expect(run(SELL)).rejects.toThrow('has not passed the fence');
    await apply('--check');
    await apply('--check', STOCK);
  }

  beforeAll(async () => {
    server = (await postgresql.start(true, ''))!;
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    db = await connect(server.address);
    onTestFinished(() => db.client.end());
    await run(`DROP SCHEMA public CASCADE; CREATE SCHEMA public;
      CREATE TABLE stock AS SELECT 10 AS books`);
  });

  it.each([
    ['a table', () => apply(STOCK)],
    ['the function', () => apply()],
    ['SqlFenceStore', () => db.store.create()],
  ])('the marks cannot be dropped while %s needs them', async (_, install) => {
    await install();
    await expect(run(DROP)).rejects.toThrow('other objects depend on it');
    await apply(STOCK, '--remove');
    await apply('--remove');
    await run(DROP);
  });

  it.each([`${DROP} CASCADE`, 'ALTER TABLE lockstep_fences RENAME TO old'])(
    'nothing starts again with empty marks after %s',
    async (loss) => {
      await apply(STOCK);
      await run(loss);
      await expect(db.store.create()).rejects.toThrow('lockstep_fences is missing');
      await expect(apply(STOCK)).rejects.toThrow('lockstep_fences is missing');
      await expect(run(SELL)).rejects.toThrow('does not exist');
      const { hint } = await apply(STOCK).catch((error) => error);
      await run(/CREATE TABLE.*/.exec(hint)![0]);
      await apply(STOCK);
      await sell(42);
      await expectFenced();
    },
  );

  it.runIf(isLong)("Alembic cannot drop the marks, and works with the guide's filter", async () => {
    await apply(STOCK);
    await sell(42);
    const url = `postgresql+psycopg://postgres@/postgres?client_encoding=utf8&host=${server.address}`;
    expect(() => migrate(url)).toThrow('cannot drop table lockstep_fences');
    migrate(url, guideBlock('def include_name'));
    await expectFenced();
  });

  it("upgrades 0.4.0's SQL, and learns of its tables", async (context) => {
    await run(firstFenceSql(context, 'postgresql', STOCK));
    shell('pg_dump -Fc -f shop.dump shop');
    await sell(42);
    await expect(apply('--check')).rejects.toThrow('can be dropped');
    await apply();
    await expect(run(DROP)).rejects.toThrow('other objects depend on it');
    await expectFenced();
    await run('DROP FUNCTION lockstep_fence_needs_these_marks');
    shell(guideBlock('# Everything'));
    await apply();
    await expectFenced();
    await run('DROP TABLE stock; CREATE TABLE stock (books int)');
    await expect(apply('--check')).rejects.toThrow('stock lacks');
  });

  it.each([
    ['ALTER TABLE stock DISABLE TRIGGER lockstep_fence', 'stock lacks'],
    ['ALTER TABLE stock ENABLE REPLICA TRIGGER lockstep_fence_row', 'stock lacks'],
    ['ALTER TABLE stock RENAME TO old; CREATE TABLE stock (LIKE old)', 'stock lacks'],
    ['CREATE TABLE used () INHERITS (stock)', 'used lacks'],
    ['DROP FUNCTION lockstep_fence_check CASCADE', 'stock lacks'],
    ['DROP FUNCTION lockstep_fence', 'function lockstep_fence is missing'],
    ['COMMENT ON FUNCTION lockstep_fence IS NULL', 'list of fenced tables'],
    ['DROP TRIGGER lockstep_fence_note ON lockstep_fences', 'lockstep_fences lacks'],
    ['ALTER TABLE lockstep_fences DROP CONSTRAINT lockstep_fences_pkey', 'primary key'],
    ['ALTER TABLE lockstep_fences SET UNLOGGED', 'unlogged'],
    ['SET session_replication_role = replica', 'session_replication_role'],
    [`${DROP} CASCADE`, 'lockstep_fences is missing'],
  ])('--check fails after %s', async (damage, message) => {
    await apply(STOCK);
    await run(damage);
    await expect(apply('--check')).rejects.toThrow(message);
    await expect(apply('--check', STOCK)).rejects.toThrow(message);
  });

  it('--check only reads, compares the resource, and forgets a removed table', async () => {
    await run(`CREATE TABLE "Sa,les" (n int) PARTITION BY RANGE (n);
      CREATE TABLE rest PARTITION OF "Sa,les" DEFAULT`);
    await apply(STOCK, '--table=Sa,les', '--resource=é');
    await expect(apply('--check', STOCK)).rejects.toThrow("for the resource 'stock'");
    await apply('--check', '--table=Sa,les', '--resource=é');
    await apply('--remove', '--table=Sa,les');
    await run('SET default_transaction_read_only = on');
    await apply('--check');
    await expect(apply('--check', '--table=rest')).rejects.toThrow('rest lacks');
  });

  describe('with a dump from before token 42', () => {
    beforeEach(async () => {
      await apply(STOCK);
      await sell(41);
      shell('pg_dump -Fc -f shop.dump shop');
      await sell(42);
    });

    it('--check notices that pg_restore has removed the triggers', async () => {
      shell('pg_restore --clean -t stock -d shop shop.dump');
      await expect(apply('--check')).rejects.toThrow('stock lacks');
      await apply(STOCK);
      await expectFenced();
    });

    it('a restore of only the marks cannot lower them', async () => {
      expect(() => shell('pg_restore --clean -t lockstep_fences -d shop shop.dump')).toThrow(
        'cannot drop table',
      );
      await expectFenced();
    });

    it.each(['# Everything', '# One table', '# Only the rows'])('the guide: %s', async (title) => {
      const SQL = await fenceSql('postgresql', STOCK);
      shell(
        guideBlock(title).replace('lockstep fence sql postgresql --table stock', 'echo "$SQL"'),
        { SQL },
      );
      expect((await run('TABLE stock')).rows).toEqual([{ books: 9 }]);
      await expectFenced();
    });
  });
});
