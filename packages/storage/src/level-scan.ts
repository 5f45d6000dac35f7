import { join } from 'node:path';
import { TableCursor, type TableFile } from './level-cursor.ts';

export interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * Reads all rows from a database's table files, in key order. classic-level's iterator allocates
 * two ArrayBuffers for each row, which would take most of a start, and leaves the files mapped.
 * The caller must ensure that the tables hold every write, and that none is deleted meanwhile.
 */
export class TableScan {
  /** The last key that was returned or found deleted. */
  #last: Uint8Array | undefined;
  #unopened: TableCursor[];
  /** Ordered by their present entries. */
  readonly #cursors: TableCursor[] = [];

  /** `listing` is LevelDB's property `leveldb.sstables`. */
  constructor(location: string, listing: string) {
    this.#unopened = runsOf(location, listing).map((files) => new TableCursor(files));
  }

  /** About `bytes` of rows and at most `rowsMax`, none at the end. Rejects if a file is faulty. */
  async next(bytes: number, rowsMax: number): Promise<Row[]> {
    const cursors = this.#cursors;
    for (const cursor of this.#unopened.splice(0)) {
      if (!(await cursor.nextFile())) continue;
      cursors.unshift(cursor);
      this.#reorder();
    }
    const page: Page = { rows: [], bytesLeft: bytes, rowsMax };
    while (!this.#fill(page)) {
      if (await cursors[0]!.nextFile()) this.#reorder();
      else cursors.shift();
    }
    return page.rows;
  }

  /** Returns false if the first cursor has reached the end of a file. */
  #fill(page: Page): boolean {
    const { rows, rowsMax } = page;
    const cursors = this.#cursors;
    while (cursors.length > 0 && page.bytesLeft >= 0 && rows.length < rowsMax) {
      const cursor = cursors[0]!;
      if (this.#last === undefined || !cursor.isAt(this.#last)) {
        const key = Buffer.allocUnsafe(cursor.keyLength);
        for (let i = 0; i < key.length; i++) key[i] = cursor.key[i]!;
        this.#last = key;
        if (!cursor.isDeletion) {
          const { value } = cursor;
          rows.push({ key, value });
          page.bytesLeft -= key.length + value.length;
        }
      }
      if (!cursor.step()) return false;
      this.#reorder();
    }
    return true;
  }

  /** Moves the first cursor to its place. */
  #reorder(): void {
    const cursors = this.#cursors;
    const moved = cursors[0]!;
    let at = 0;
    for (; at + 1 < cursors.length && cursors[at + 1]!.precedes(moved); at++) {
      cursors[at] = cursors[at + 1]!;
    }
    cursors[at] = moved;
  }
}

interface Page {
  readonly rows: Row[];
  readonly rowsMax: number;
  bytesLeft: number;
}

/** Tables of level 0 may overlap, so each is a run. Each other level is one ordered run. */
function runsOf(location: string, listing: string): TableFile[][] {
  const runs: TableFile[][] = [];
  let level: TableFile[] | undefined;
  for (const line of listing.split('\n')) {
    const [, number, size] = /^ (\d+):(\d+)\[/.exec(line) ?? [];
    if (number !== undefined) {
      const path = join(location, `${number.padStart(6, '0')}.ldb`);
      const file = { path, sizeBytes: Number(size) };
      if (level === undefined) runs.push([file]);
      else level.push(file);
    } else if (/^--- level [1-9] ---$/.test(line)) {
      level = [];
      runs.push(level);
    } else if (line !== '' && line !== '--- level 0 ---') {
      throw new Error(`LevelDB lists a table in an unknown form: ${line}`);
    }
  }
  return runs;
}
