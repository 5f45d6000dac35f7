import { createHash } from 'node:crypto';
import { hashedName, resourceName } from './resource-name.ts';
import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

export type Dialect = 'postgresql' | 'mysql' | 'sqlite';

export type SqlValue = string | number | bigint | boolean | Date | Uint8Array | null;

export interface Statement {
  readonly text: string;
  readonly values: readonly SqlValue[];
}

/** The table that stores each resource's high-water mark. */
const TABLE = 'lockstep_fences';

const INSERT = `INSERT INTO ${TABLE} (resource, token) VALUES`;

/**
 * MySQL does not refuse an old snapshot by itself. A second row counts each resource's calls, and
 * a snapshot with another count is old. A column would need ALTER TABLE on existing databases.
 */
export const CALLS_PREFIX = 'lockstep_calls#';

const callsName = (stored: string): string =>
  CALLS_PREFIX + createHash('sha256').update(stored).digest('hex');

/** Creates the table if it is missing. MySQL gets a binary column: it compares text loosely. */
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

/** Reads a high-water mark without locking it. Yields no row if there is none. */
export function selectMark(dialect: Dialect, resource: string): Statement {
  const parameter = dialect === 'postgresql' ? '$1' : '?';
  const text = `SELECT token FROM ${TABLE} WHERE resource = ${parameter}`;
  return { text, values: [storedName(dialect, resource)] };
}

/**
 * Run these first in a transaction: they raise the high-water mark of `name` and lock its row. The
 * last one returns a row whose `token` is the mark. Roll back if it exceeds your token. One of them
 * fails if the transaction's snapshot is older than the last transaction that passed the fence.
 */
export function raiseMark(
  dialect: Dialect,
  name: string,
  tokenLike: TokenLike | TokenHolder,
): Statement[] {
  const [resource, token] = [storedName(dialect, name), parseToken(tokenLike)];
  if (dialect === 'mysql') return raiseMysqlMark(resource, token);
  const [values, greatest] = dialect === 'sqlite' ? ['(?, ?)', 'max'] : ['($1, $2)', 'GREATEST'];
  const update = `token = ${greatest}(${TABLE}.token, excluded.token)`;
  const text = `${INSERT} ${values} ON CONFLICT (resource) DO UPDATE SET ${update} RETURNING token`;
  return [{ text, values: [resource, token] }];
}

/** A plain SELECT would return the mark from the snapshot of the transaction's first read. */
const selectLocked = (resource: string): Statement => ({
  text: `SELECT token FROM ${TABLE} WHERE resource = ? FOR UPDATE`,
  values: [resource],
});

function raiseMysqlMark(resource: string, token: number): Statement[] {
  const calls = callsName(resource);
  // Only a procedure can raise an error on a condition. An overflow's error quotes this name.
  const seen = '@`old snapshot: roll back and repeat the transaction`';
  const count = `IF(${seen} <=> calls.token, 1, 9223372036854775807) + calls.token`;
  return [
    {
      text:
        `${INSERT} (?, ?), (?, 1) ` +
        'ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token))',
      values: [resource, token, calls],
    },
    // A caller may take the mark from the second statement, as well as from the last.
    selectLocked(resource),
    { text: `SELECT MAX(token) INTO ${seen} FROM ${TABLE} WHERE resource = ?`, values: [calls] },
    {
      text:
        `UPDATE ${TABLE} AS calls, ${TABLE} AS mark SET calls.token = ${count} ` +
        'WHERE calls.resource = ? AND mark.resource = ? AND mark.token = ?',
      values: [calls, resource, token],
    },
    selectLocked(resource),
  ];
}

/** Like `raiseMark`, in fewer round trips, for a transaction that has no snapshot yet. */
export function raiseMarkFirst(dialect: Dialect, name: string, token: number): Statement[] {
  if (dialect !== 'mysql') return raiseMark(dialect, name, token);
  const resource = storedName(dialect, name);
  const calls = callsName(resource);
  const update = 'token = IF(resource = ?, token + 1, GREATEST(token, VALUES(token)))';
  const text = `${INSERT} (?, ?), (?, 1) ON DUPLICATE KEY UPDATE ${update}`;
  return [{ text, values: [resource, token, calls, calls] }, selectLocked(resource)];
}

export interface GuardedUpdate {
  readonly table: string;
  /** May be empty, to store only the token before reading the row. */
  readonly set: Readonly<Record<string, SqlValue>>;
  /** Column values that identify the row. All must match. */
  readonly where: Readonly<Record<string, NonNullable<SqlValue>>>;
  readonly token: number;
  /** The column with the row's high-water mark: `BIGINT NOT NULL DEFAULT 0`. */
  readonly tokenColumn?: string;
}

/**
 * An UPDATE for rows that store their own high-water mark. No affected row means a stale token or a
 * missing row. MySQL drivers must count rows found, not rows changed (most do).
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
    const placeholder = dialect === 'postgresql' ? `$${values.length}` : '?';
    return `${quote(dialect, column)} ${comparison} ${placeholder}`;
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
