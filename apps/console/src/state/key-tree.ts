import type { KeyEntry, KeyList } from '@lockstep/admin/api';
import { get, RETRY_MS, type RequestError, withQuery } from '../client/requests.ts';
import { Store } from './store.ts';

const PAGE_SIZE = 500;

interface Level {
  entries: readonly KeyEntry[];
  next: string | undefined;
  isLoading: boolean;
  error: RequestError | undefined;
}

export interface TreeRow {
  readonly id: string;
  /** `more` stands for the entries of the folder `key` that are not loaded. */
  readonly kind: 'key' | 'folder' | 'more';
  readonly key: string;
  readonly label: string;
  readonly depth: number;
  readonly isOpen: boolean;
}

/** The keys of one protocol under a prefix. A folder is loaded when it is opened. */
export class KeyTree extends Store {
  rows: readonly TreeRow[] = [];
  readonly #protocol: string;
  readonly #prefix: string;
  readonly #levels = new Map<string, Level>();
  readonly #open = new Map<string, boolean>();
  readonly #revealed: string | undefined;

  /** The folders that contain the key `revealed` start open. */
  constructor(protocol: string, prefix: string, revealed: string | undefined) {
    super();
    this.#protocol = protocol;
    this.#prefix = prefix;
    this.#revealed = revealed;
  }

  get root(): Readonly<Level> | undefined {
    return this.#levels.get(this.#prefix);
  }

  /** Loads the open folders from the start. */
  reload(): void {
    this.#levels.clear();
    void this.loadMore(this.#prefix);
  }

  setOpen(folder: string, isOpen: boolean): void {
    this.#open.set(folder, isOpen);
    if (!isOpen) this.#levels.delete(folder);
    this.#update();
  }

  async loadMore(prefix: string): Promise<void> {
    const empty: Level = { entries: [], next: undefined, isLoading: false, error: undefined };
    const level = this.#levels.get(prefix) ?? empty;
    if (level.isLoading) return;
    this.#levels.set(prefix, level);
    level.isLoading = true;
    try {
      const query = { protocol: this.#protocol, prefix, after: level.next, limit: PAGE_SIZE };
      const { entries, next } = await get<KeyList>(withQuery('keys', query));
      Object.assign(level, { entries: [...level.entries, ...entries], next, error: undefined });
    } catch (error) {
      level.error = error as RequestError;
      const retry = (): void => {
        const isShown = this.listeners.size > 0 && this.#levels.get(prefix) === level;
        if (isShown && level.error === error) void this.loadMore(prefix);
      };
      if (level.error.isTransient) setTimeout(retry, RETRY_MS);
    }
    level.isLoading = false;
    this.#update();
  }

  #update(): void {
    const rows: TreeRow[] = [];
    this.#addRows(rows, this.#prefix, 0);
    this.rows = rows;
    this.changed();
  }

  #addRows(rows: TreeRow[], prefix: string, depth: number): void {
    if (!this.#levels.has(prefix)) void this.loadMore(prefix);
    const { entries, next, isLoading, error } = this.#levels.get(prefix)!;
    const add = (kind: TreeRow['kind'], key: string, label: string, isOpen = false): void =>
      void rows.push({ id: `${kind} ${key}`, kind, key, label, depth, isOpen });
    for (const { key, folder } of entries) {
      const label = (depth > 0 && key.slice(prefix.length)) || key;
      const startsOpen = entries.length === 1 || this.#revealed?.startsWith(key) === true;
      const isOpen = folder && key !== prefix && (this.#open.get(key) ?? startsOpen);
      add(folder ? 'folder' : 'key', key, label, isOpen);
      if (isOpen) this.#addRows(rows, key, depth + 1);
    }
    if (depth === 0 && entries.length === 0) return;
    if (isLoading) add('more', prefix, 'Loading…');
    else if (error !== undefined) add('more', prefix, `Try again: ${error.message}`);
    else if (next !== undefined) add('more', prefix, 'Show more');
  }
}
