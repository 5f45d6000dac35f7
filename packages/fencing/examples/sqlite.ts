import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { guardedUpdate } from '../src/index.ts';
import { BOOKS, type Resource } from './resource.ts';

/** The row carries its mark itself: check and write are one statement. */
export const sqliteRow: Resource = {
  name: 'a row in SQLite',

  async start() {
    const directory = await mkdtemp(join(tmpdir(), 'paused-holder-'));
    const path = join(directory, 'shop.db');
    const database = new DatabaseSync(path);
    database.exec(
      'CREATE TABLE stock (item TEXT, books INT, fencing_token BIGINT NOT NULL DEFAULT 0)',
    );
    database.prepare("INSERT INTO stock (item, books) VALUES ('all', ?)").run(BOOKS);
    database.close();
    return { address: path, stop: () => rm(directory, { recursive: true }) };
  },

  async open(path, guarded) {
    const database = new DatabaseSync(path);
    return {
      read: async () => Number(database.prepare('SELECT books FROM stock').get()?.books),
      write: async (books, token) => {
        if (!guarded) {
          database.prepare('UPDATE stock SET books = ?').run(books);
          return;
        }
        const row = { table: 'stock', set: { books }, where: { item: 'all' }, token };
        const { text, values } = guardedUpdate('sqlite', row);
        const { changes } = database.prepare(text).run(...(values as never[]));
        if (changes === 0) throw new Error(`No row for token ${token}`);
      },
      close: async () => database.close(),
    };
  },
};
