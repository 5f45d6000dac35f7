import type { FenceStore } from './fenced-resource.ts';
import { GuardQueue, type Mark } from './guard-queue.ts';
import { resourceName } from './resource-name.ts';
import {
  createFences,
  type Dialect,
  raiseMark,
  raiseMarkFirst,
  type SqlValue,
  selectMark,
} from './sql.ts';
import { ARE_MYSQL_MARKS_LOST, CREATE_POSTGRESQL_MARKS, MYSQL_MARKS_LOST } from './sql-schema.ts';
import { isInTransaction } from './sql-transaction.ts';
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
  readonly #queue = new GuardQueue();
  /** The marks that nested guards have raised in the current transaction. */
  readonly #nestedMarks: Mark[] = [];
  #nestedFailure: ErrorOptions | undefined;
  #depth = 0;

  constructor(dialect: Dialect, query: Query) {
    this.#dialect = dialect;
    this.#query = query;
  }

  /** Creates the table if it is missing. Throws if the database shows that it was dropped. */
  async create(): Promise<void> {
    await this.#queue.run('connection', undefined, async () => {
      if (this.#dialect === 'postgresql') return this.#run(CREATE_POSTGRESQL_MARKS);
      if (this.#dialect === 'mysql') {
        if (await this.#isInTransaction()) {
          throw new Error('create() would commit the open transaction. Call it outside of one');
        }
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
    const mark = { resource: resourceName(resource), token: parseToken(token) };
    return this.#queue.run('connection', mark, (withNested, isNested) => {
      const all = (): Promise<Result> => withNested(work);
      return isNested ? this.#guardNested(mark, all) : this.#guardOutermost(mark, all);
    });
  }

  async highest(resource: string): Promise<number> {
    return this.#queue.run('connection', undefined, async () => {
      // Without autocommit the read begins a transaction, which the next guard would refuse.
      const mustEnd = this.#dialect === 'mysql' && !(await this.#isInTransaction());
      return this.#read(resourceName(resource)).finally(() => mustEnd && this.#run('ROLLBACK'));
    });
  }

  async #guardOutermost<Result>(mark: Mark, work: () => Promise<Result>): Promise<Result> {
    if (await this.#isInTransaction()) {
      throw new Error(
        'The connection is in a transaction, which guard would end. Call fenceTransaction in ' +
          'that transaction instead, or end it first',
      );
    }
    // Commit a new mark in its own transaction. A deadlock, a failed commit or a lost connection
    // rolls back the work's transaction, and must not undo the mark.
    if ((await this.#read(mark.resource)) < mark.token)
      await this.#transact(() => this.#raise(mark));
    try {
      return await this.#transact(async () => {
        await this.#raise(mark);
        const result = await this.#inSavepoint(work);
        if (this.#nestedFailure === undefined) return result;
        throw new Error(
          'The work of a nested guard failed, so the whole transaction was rolled back. Run work ' +
            'that may fail after the outer guard',
          this.#nestedFailure,
        );
      });
    } finally {
      this.#nestedFailure = undefined;
      // A rollback may have undone these. A failure here must not hide the work's outcome.
      for (const nested of this.#nestedMarks.splice(0)) {
        await this.#transact(async () => {
          if ((await this.#read(nested.resource)) < nested.token) await this.#raise(nested);
        }).catch(() => undefined);
      }
    }
  }

  async #guardNested<Result>(mark: Mark, work: () => Promise<Result>): Promise<Result> {
    await this.#raise(mark, raiseMark);
    this.#nestedMarks.push(mark);
    return this.#inSavepoint(work).catch((cause: unknown) => {
      // Its rollback has also undone whatever the outer work wrote meanwhile.
      this.#nestedFailure ??= { cause };
      throw cause;
    });
  }

  #isInTransaction(): Promise<boolean> {
    return isInTransaction(this.#dialect, (text) => this.#run(text));
  }

  async #read(resource: string): Promise<number> {
    const { text, values } = selectMark(this.#dialect, resource);
    const [row] = await this.#query(text, values);
    return row === undefined || String(row.token) === '0' ? 0 : parseToken(row.token as TokenLike);
  }

  /** Raises the mark and locks its row until the transaction ends. Throws if the token is stale. */
  async #raise({ resource, token }: Mark, statements = raiseMarkFirst): Promise<void> {
    let rows: Awaited<ReturnType<Query>> = [];
    for (const { text, values } of statements(this.#dialect, resource, token)) {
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

  /** The savepoint also detects an aborted transaction, which COMMIT would not report. */
  async #inSavepoint<Result>(work: () => Promise<Result>): Promise<Result> {
    // MySQL would replace a savepoint of the same name.
    const savepoint = `SAVEPOINT fenced_${this.#depth}`;
    await this.#run(savepoint);
    this.#depth += 1;
    try {
      const result = await work();
      await this.#run(`RELEASE ${savepoint}`).catch((cause: unknown) => {
        throw new Error(
          'The transaction ended or failed during the work. Let database errors propagate out of ' +
            'the work, and do not commit or roll back inside it',
          { cause },
        );
      });
      return result;
    } catch (error) {
      // If the transaction has ended, the outer guard finds its own savepoint gone.
      if (this.#depth > 1) await this.#run(`ROLLBACK TO ${savepoint}`).catch(() => undefined);
      throw error;
    } finally {
      this.#depth -= 1;
    }
  }

  #run(text: string): ReturnType<Query> {
    return this.#query(text, []);
  }
}
