// The caller's own transaction: how to detect it, and how to fence it.
import { inspect } from 'node:util';
import { resourceName } from './resource-name.ts';
import { type Dialect, raiseMark, type Statement } from './sql.ts';
import { checkToken, parseToken, type TokenHolder, type TokenLike } from './token.ts';

type Run = (text: string) => unknown;
type Rows = readonly Readonly<Record<string, unknown>>[];

/** Statements that fail inside a transaction and leave it intact. */
const PROBES = {
  mysql: { text: 'SET TRANSACTION READ WRITE', error: /\b25001\b|transaction is in progress/ },
  sqlite: { text: 'BEGIN', error: /within a transaction/ },
} as const;

export async function isInTransaction(dialect: Dialect, run: Run): Promise<boolean> {
  if (dialect === 'postgresql') {
    // A local setting outlives its statement only in a transaction.
    await run(`SELECT set_config('lockstep.probe', 'open', true)`);
    const [row] = rowsOf(await run(`SELECT current_setting('lockstep.probe', true) AS state`));
    return row?.state === 'open';
  }
  try {
    await run(PROBES[dialect].text);
  } catch (error) {
    if (PROBES[dialect].error.test(inspect(error))) return true;
    throw error;
  }
  await run('ROLLBACK');
  return false;
}

/**
 * Fences the caller's open transaction: each name of a hold is a resource. `run` executes one
 * statement in that transaction and returns the driver's result. Roll back after any error.
 */
export async function fenceTransaction(
  dialect: Dialect,
  run: (text: string) => unknown,
  ...holds: readonly { readonly names: readonly string[]; readonly token: TokenLike }[]
): Promise<void> {
  if (!Object.hasOwn(TEXT_FROM_HEX, dialect)) {
    throw new TypeError('The first argument must be postgresql, mysql or sqlite');
  }
  if (holds.length === 0 || !holds.every((one) => Array.isArray(one?.names) && one.names.length)) {
    throw new TypeError('fenceTransaction needs holds, or objects like { names: [name], token }');
  }
  const marks = holds
    .flatMap((hold) => {
      const token = parseToken('assertHeld' in hold ? (hold as TokenHolder) : hold.token);
      return hold.names.map((name) => ({ name: resourceName(name), token }));
    })
    // All transactions lock the marks in one order, so they cannot deadlock.
    .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name) || b.token - a.token);
  const steps = marks.map(({ name, token }) => raiseMark(dialect, name, token));
  const results: unknown[] = [];
  // The first step locks a mark. MySQL's snapshot must not begin before all are locked.
  for (const [first] of steps) results.push(await run(inline(dialect, first!)));
  for (const [at, { name, token }] of marks.entries()) {
    for (const step of steps[at]!.slice(1)) results[at] = await run(inline(dialect, step));
    checkToken(name, token, parseToken(rowsOf(results[at])[0]?.token as TokenLike));
  }
  // Last, because without autocommit a MySQL transaction begins with its first write.
  if (await isInTransaction(dialect, run)) return;
  throw new Error('fenceTransaction needs an open transaction. Run BEGIN on its connection first');
}

const TEXT_FROM_HEX: Readonly<Record<Dialect, (hex: string) => string>> = {
  postgresql: (hex) => `convert_from(decode('${hex}', 'hex'), 'UTF8')`,
  mysql: (hex) => `X'${hex}'`,
  sqlite: (hex) => `CAST(X'${hex}' AS TEXT)`,
};

/** Each query builder has its own placeholders. Hexadecimal text needs none, and no escaping. */
function inline(dialect: Dialect, { text, values }: Statement): string {
  const rest = [...values];
  return text.replace(/\?|\$\d/g, () => {
    const value = rest.shift();
    if (typeof value === 'number') return String(value);
    return TEXT_FROM_HEX[dialect](Buffer.from(String(value)).toString('hex'));
  });
}

/** Drivers return the rows, `{ rows }` or `[rows, fields]`. */
function rowsOf(result: unknown): Rows {
  const rows = (result as { rows?: unknown } | undefined)?.rows ?? result;
  if (Array.isArray(rows)) return Array.isArray(rows[0]) ? rows[0] : rows;
  throw new TypeError('The function that runs a statement must return its rows');
}
