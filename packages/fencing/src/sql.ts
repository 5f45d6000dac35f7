import { hashedName, resourceName } from './resource-name.ts';
import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

/** Statements for the databases whose driver the caller has. */
export type Dialect = 'postgresql' | 'mysql' | 'sqlite';

export type SqlValue = string | number | bigint | boolean | Date | Uint8Array | null;

export interface Statement {
  readonly text: string;
  readonly values: readonly SqlValue[];
}

/** Where the highest token of each resource stands. */
const TABLE = 'lockstep_fences';

/** Creates the table of marks unless it is there. MySQL compares text loosely, bytes exactly. */
export function createFences(dialect: Dialect): Statement {
  const name = { postgresql: 'TEXT', mysql: 'VARBINARY(255)', sqlite: 'TEXT' }[dialect];
  const columns = `resource ${name} NOT NULL PRIMARY KEY, token BIGINT NOT NULL`;
  // MyISAM, the default of some servers, has neither transactions nor row locks.
  const engine = dialect === 'mysql' ? ' ENGINE=InnoDB' : '';
  return { text: `CREATE TABLE IF NOT EXISTS ${TABLE} (${columns})${engine}`, values: [] };
}

/** Outside strict mode MySQL would truncate a long name, and then not find its row. */
function storedName(dialect: Dialect, resource: string): string {
  const name = resourceName(resource);
  return dialect === 'mysql' && Buffer.byteLength(name) > 255 ? hashedName(name) : name;
}

/** Reads a mark without locking it. No row: there is none. */
export function selectMark(dialect: Dialect, resource: string): Statement {
  const parameter = dialect === 'postgresql' ? '$1' : '?';
  const text = `SELECT token FROM ${TABLE} WHERE resource = ${parameter}`;
  return { text, values: [storedName(dialect, resource)] };
}

/**
 * For the beginning of a transaction: raises the mark of `name` and locks it until the end. The
 * last statement answers one row whose `token` is the mark. Is it higher than yours: roll back.
 */
export function raiseMark(
  dialect: Dialect,
  name: string,
  tokenLike: TokenLike | TokenHolder,
): Statement[] {
  const [resource, token] = [storedName(dialect, name), parseToken(tokenLike)];
  const insert = `INSERT INTO ${TABLE} (resource, token) VALUES`;
  if (dialect === 'mysql') {
    const update = 'ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token))';
    // A plain SELECT would show the mark as it was when the transaction first read something.
    const select = `SELECT token FROM ${TABLE} WHERE resource = ? FOR UPDATE`;
    return [
      { text: `${insert} (?, ?) ${update}`, values: [resource, token] },
      { text: select, values: [resource] },
    ];
  }
  const [values, greatest] = dialect === 'sqlite' ? ['(?, ?)', 'max'] : ['($1, $2)', 'GREATEST'];
  const update = `token = ${greatest}(${TABLE}.token, excluded.token)`;
  const text = `${insert} ${values} ON CONFLICT (resource) DO UPDATE SET ${update} RETURNING token`;
  return [{ text, values: [resource, token] }];
}

export interface GuardedUpdate {
  readonly table: string;
  /** May be empty: then the row only learns the token, before somebody reads it. */
  readonly set: Readonly<Record<string, SqlValue>>;
  /** Columns that name the row, all of which must be equal. */
  readonly where: Readonly<Record<string, NonNullable<SqlValue>>>;
  readonly token: number;
  /** The row's own mark: `BIGINT NOT NULL DEFAULT 0`. */
  readonly tokenColumn?: string;
}

/**
 * One statement for rows that carry their mark themselves. No row affected: the token is stale, or
 * there is no such row. MySQL drivers must count rows found, not rows changed (most do).
 */
export function guardedUpdate(
  dialect: Dialect,
  update: Omit<GuardedUpdate, 'token'> & { readonly token: TokenLike | TokenHolder },
): Statement {
  const { table, set, where, tokenColumn = 'fencing_token' } = update;
  const token = parseToken(update.token);
  if (Object.keys(where).length === 0)
    throw new TypeError('a guarded update needs a row to look for');
  const values: SqlValue[] = [];
  const put = (column: string, comparison: string, value: SqlValue): string => {
    values.push(value);
    const place = dialect === 'postgresql' ? `$${values.length}` : '?';
    return `${quote(dialect, column)} ${comparison} ${place}`;
  };
  const changes = Object.entries({ ...set, [tokenColumn]: token });
  const assignments = changes.map(([column, value]) => put(column, '=', value));
  const conditions = Object.entries(where).map(([column, value]) => put(column, '=', value));
  conditions.push(put(tokenColumn, '<=', token));
  const name = table
    .split('.')
    .map((part) => quote(dialect, part))
    .join('.');
  const text = `UPDATE ${name} SET ${assignments.join(', ')} WHERE ${conditions.join(' AND ')}`;
  return { text, values };
}

function quote(dialect: Dialect, name: string): string {
  const mark = dialect === 'mysql' ? '`' : '"';
  return mark + name.replaceAll(mark, mark + mark) + mark;
}
