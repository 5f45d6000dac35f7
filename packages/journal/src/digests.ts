// Keyed digests stand in for values that may be secrets. Most locks are released before their grant
// reaches the disk, and the release has the owner. So a grant's digest is computed late.
import { hash, randomBytes } from 'node:crypto';
import type { JournalFiles } from './files.ts';
import { type Cursor, type JournalRecord, Kind, storedValue } from './record.ts';

export const KEY_FILE = 'key';
/** In a grant whose release has the owner. It is as long as a digest. */
const NO_DIGEST = 'digest:---------';
const DEFERRED_MAX = 1024;

interface Grant extends Pick<JournalRecord, 'key' | 'owner' | 'token'> {
  /** Where its digest belongs. */
  readonly offset: number;
}

export class Digests {
  /** Whether the key's file is up to date. */
  isSaved = false;
  #isUsed = false;
  #key = randomBytes(16).toString('hex');
  /** By the low bits of the token. A Map would allocate for each lock. */
  readonly #deferred = new Array<Grant | undefined>(DEFERRED_MAX).fill(undefined);

  /** With a new key, `of` no longer matches the older digests. */
  async load(files: JournalFiles): Promise<void> {
    if (!(await files.list()).includes(KEY_FILE)) return;
    const stored = String(await files.read(KEY_FILE, 0, Buffer.alloc(64)));
    this.isSaved = /^[\da-f]{32}$/.test(stored);
    if (this.isSaved) this.#key = stored;
  }

  async save(files: JournalFiles): Promise<void> {
    if (this.isSaved || !this.#isUsed) return;
    await files.write(KEY_FILE, 0, Buffer.from(this.#key));
    this.isSaved = true;
  }

  of(value: string): string {
    return `digest:${hash('sha256', this.#key + storedValue(value), 'base64url').slice(0, 9)}`;
  }

  /** Writes a record that has a `valueUse`. */
  write(cursor: Cursor, record: JournalRecord): void {
    const { kind, key, owner, token } = record;
    const slot = token & (DEFERRED_MAX - 1);
    const grant = this.#deferred[slot];
    if (record.valueUse === 'lock') {
      if (kind === Kind.Released && grant?.token === token && grant.key === key)
        this.#deferred[slot] = undefined;
      cursor.write(record);
      return;
    }
    this.#isUsed = true;
    const isDeferred = kind === Kind.Granted && grant === undefined;
    cursor.write(record, isDeferred ? NO_DIGEST : this.of(owner));
    if (isDeferred) this.#deferred[slot] = { key, owner, token, offset: cursor.ownerOffset };
  }

  /** Call it before anything reads the records. */
  settle({ bytes }: Cursor): void {
    if (!this.#isUsed) return;
    this.#deferred.forEach((grant) => {
      if (grant) bytes.write(this.of(grant.owner), grant.offset, 'latin1');
    });
    this.#deferred.fill(undefined);
  }
}
