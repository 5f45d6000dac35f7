const { setTimeout: sleep } = require('node:timers/promises');
const { connect } = require('@lockstep/client');
const { fenceTransaction } = require('@lockstep/fencing');
const { Pool } = require('pg');

exports.openBank = async (endpoints) => {
  const client = await connect({ endpoints, timeout: 60_000 });
  // The timeout frees the rows of a holder that pauses inside its transaction.
  const pool = new Pool({
    connectionString: process.env.DATABASE_URL,
    idle_in_transaction_session_timeout: 15_000,
  });
  pool.on('error', console.error).on('connect', (db) => db.on('error', console.error));

  async function fenced(hold, work) {
    const db = await pool.connect();
    try {
      await db.query('BEGIN');
      await fenceTransaction('postgresql', (sql) => db.query(sql), hold);
      const result = await work(db);
      await db.query('COMMIT');
      db.release();
      return result;
    } catch (error) {
      db.release(true); // Closing the connection rolls back.
      throw error;
    }
  }

  async function balance(id, db = pool) {
    const { rows } = await db.query('SELECT balance FROM accounts WHERE id = $1', [id]);
    if (rows.length === 0) throw new RangeError(`There is no account ${id}`);
    return rows[0].balance;
  }

  /** Safe to repeat with the same id. `approve` is slow work between the read and the write. */
  async function transfer({ id, from, to, amount }, approve = async () => {}) {
    if (!id || from === to || ![from, to, amount].every((n) => Number.isInteger(n) && n > 0)) {
      throw new RangeError('A transfer needs an id, two accounts and a positive whole amount');
    }
    return client.withLocks([`account:${from}`, `account:${to}`], async (hold) => {
      const read = async (db) => [await balance(from, db), await balance(to, db)];
      const [source, target] = await fenced(hold, read);
      await approve();
      return fenced(hold, async (db) => {
        const record = 'INSERT INTO transfers VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING';
        if ((await db.query(record, [id, from, to, amount])).rowCount === 0) return 'already paid';
        if (source < amount) throw new RangeError(`Account ${from} has only ${source}`);
        await db.query('UPDATE accounts SET balance = $2 WHERE id = $1', [from, source - amount]);
        await db.query('UPDATE accounts SET balance = $2 WHERE id = $1', [to, target + amount]);
        return 'paid';
      });
    });
  }

  /** One process at a time records the total, until it closes. */
  const audit = () =>
    client.lead('audits', async (leadership) => {
      const sql = 'INSERT INTO audits (token, total) SELECT $1, sum(balance) FROM accounts';
      while (true) {
        await fenced(leadership, (db) => db.query(sql, [leadership.token])).catch(console.error);
        await sleep(1000, null, { signal: leadership.signal });
      }
    });

  // The client first: transfers that hold their locks still need the database.
  const close = () => client.close().then(() => pool.end());
  return { transfer, balance, audit, close };
};
