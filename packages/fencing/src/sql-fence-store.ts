import type { FenceStore } from './fenced-resource.ts';
import { resourceName } from './resource-name.ts';
import { createFences, type Dialect, raiseMark, type SqlValue, selectMark } from './sql.ts';
import { checkToken, parseToken, type TokenLike } from './token.ts';
import { Turns } from './turns.ts';

/** Runs one statement on one connection, always the same, and answers its rows. */
export type Query = (
  text: string,
  values: readonly SqlValue[],
) => Promise<readonly Readonly<Record<string, unknown>>[]>;

/**
 * Marks in a table beside the data. What `work` does through the same connection is one transaction
 * with the check. The connection must serve nothing else meanwhile.
 */
export class SqlFenceStore implements FenceStore {
  readonly #dialect: Dialect;
  readonly #query: Query;
  readonly #turns = new Turns();

  constructor(dialect: Dialect, query: Query) {
    this.#dialect = dialect;
    this.#query = query;
  }

  /** Creates the table of marks unless it is there. */
  async create(): Promise<void> {
    const { text, values } = createFences(this.#dialect);
    await this.#turns.run('connection', () => this.#query(text, values));
  }

  async guard<Result>(
    resource: string,
    token: number,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const [name, checked] = [resourceName(resource), parseToken(token)];
    return this.#turns.run('connection', async () => {
      // A new mark is committed by itself. A deadlock, a failed commit or a lost connection rolls
      // back the whole transaction of the work, and must not take the mark with it.
      if ((await this.#read(name)) < checked)
        await this.#transact(() => this.#raise(name, checked));
      return this.#transact(async () => {
        await this.#raise(name, checked);
        return this.#inSameTransaction(work);
      });
    });
  }

  async highest(resource: string): Promise<number> {
    return this.#turns.run('connection', () => this.#read(resourceName(resource)));
  }

  async #read(resource: string): Promise<number> {
    const { text, values } = selectMark(this.#dialect, resource);
    const [row] = await this.#query(text, values);
    return row === undefined || String(row.token) === '0' ? 0 : parseToken(row.token as TokenLike);
  }

  /** Raises the mark and locks its row until the transaction ends. Throws if the token is stale. */
  async #raise(resource: string, token: number): Promise<void> {
    let rows: Awaited<ReturnType<Query>> = [];
    for (const { text, values } of raiseMark(this.#dialect, resource, token)) {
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
      // Turning autocommit on would commit, so it waits for the rollback. The first error is kept.
      await this.#run('ROLLBACK')
        .then(restoreAutocommit)
        .catch(() => undefined);
      throw error;
    }
  }

  /**
   * After a deadlock MySQL leaves the transaction. With autocommit on, the statements of work that
   * catches the error would then be committed one by one, without the lock on the mark.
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

  /**
   * The savepoint shows whether the transaction survived: COMMIT would not report that it had not.
   */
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
