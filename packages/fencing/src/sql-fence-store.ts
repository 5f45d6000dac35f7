import type { FenceStore } from './fenced-resource.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import { resourceName } from './resource-name.ts';
import { createFences, type Dialect, raiseMarkFirst, type SqlValue, selectMark } from './sql.ts';
import { ARE_MYSQL_MARKS_LOST, CREATE_POSTGRESQL_MARKS, MYSQL_MARKS_LOST } from './sql-schema.ts';
import { checkToken, parseToken, type TokenLike } from './token.ts';

/** Runs one statement and returns its rows. It must always use the same connection. */
export type Query = (
  text: string,
  values: readonly SqlValue[],
) => Promise<readonly Readonly<Record<string, unknown>>[]>;

/**
 * Stores high-water marks in a table. Statements that `work` runs on the same connection share a
 * transaction with the token check. Nothing else may use the connection meanwhile.
 */
export class SqlFenceStore implements FenceStore {
  readonly #dialect: Dialect;
  readonly #query: Query;
  readonly #mutex = new KeyedMutex();

  constructor(dialect: Dialect, query: Query) {
    this.#dialect = dialect;
    this.#query = query;
  }

  /** Creates the table if it is missing. Throws if the database shows that it was dropped. */
  async create(): Promise<void> {
    await this.#mutex.run('connection', async () => {
      if (this.#dialect === 'postgresql') return this.#run(CREATE_POSTGRESQL_MARKS);
      if (this.#dialect === 'mysql') {
        const [row] = await this.#run(`SELECT ${ARE_MYSQL_MARKS_LOST} AS lost`);
        if (Number(row?.lost) === 1) throw new Error(MYSQL_MARKS_LOST);
      }
      return this.#run(createFences(this.#dialect).text);
    });
  }

  async guard<Result>(
    resource: string,
    token: number,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const [name, checked] = [resourceName(resource), parseToken(token)];
    return this.#mutex.run('connection', async () => {
      // Commit a new mark in its own transaction. A deadlock, a failed commit or a lost connection
      // rolls back the work's transaction, and must not undo the mark.
      if ((await this.#read(name)) < checked)
        await this.#transact(() => this.#raise(name, checked));
      return this.#transact(async () => {
        await this.#raise(name, checked);
        return this.#inSameTransaction(work);
      });
    });
  }

  async highest(resource: string): Promise<number> {
    return this.#mutex.run('connection', () => this.#read(resourceName(resource)));
  }

  async #read(resource: string): Promise<number> {
    const { text, values } = selectMark(this.#dialect, resource);
    const [row] = await this.#query(text, values);
    return row === undefined || String(row.token) === '0' ? 0 : parseToken(row.token as TokenLike);
  }

  /** Raises the mark and locks its row until the transaction ends. Throws if the token is stale. */
  async #raise(resource: string, token: number): Promise<void> {
    let rows: Awaited<ReturnType<Query>> = [];
    for (const { text, values } of raiseMarkFirst(this.#dialect, resource, token)) {
      rows = await this.#query(text, values);
    }
    checkToken(resource, token, parseToken(rows[0]?.token as TokenLike));
  }

  async #transact<Result>(body: () => Promise<Result>): Promise<Result> {
    const restoreAutocommit = await this.#suspendAutocommit();
    try {
      // SQLite must know from the start that this will write, or two could block each other.
      await this.#run(this.#dialect === 'sqlite' ? 'BEGIN IMMEDIATE' : 'BEGIN');
      const result = await body();
      await this.#run('COMMIT');
      await restoreAutocommit().catch(() => undefined);
      return result;
    } catch (error) {
      // Enabling autocommit would commit, so roll back first. The original error is rethrown.
      await this.#run('ROLLBACK')
        .then(restoreAutocommit)
        .catch(() => undefined);
      throw error;
    }
  }

  /**
   * A deadlock ends a MySQL transaction. With autocommit on, work that catches the error would then
   * commit its statements one by one, without the lock on the mark.
   */
  async #suspendAutocommit(): Promise<() => Promise<unknown>> {
    if (this.#dialect === 'mysql') {
      const [row] = await this.#run('SELECT @@autocommit AS autocommit');
      if (Number(row?.autocommit) === 1) {
        await this.#run('SET autocommit = 0');
        return () => this.#run('SET autocommit = 1');
      }
    }
    return async () => undefined;
  }

  /** The savepoint detects an aborted transaction, which COMMIT would not report. */
  async #inSameTransaction<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.#run('SAVEPOINT fenced');
    const result = await work();
    await this.#run('RELEASE SAVEPOINT fenced').catch((cause: unknown) => {
      throw new Error(
        'The transaction ended or failed during the work. Let database errors propagate out of ' +
          'the work, and do not commit or roll back inside it',
        { cause },
      );
    });
    return result;
  }

  #run(text: string): ReturnType<Query> {
    return this.#query(text, []);
  }
}
