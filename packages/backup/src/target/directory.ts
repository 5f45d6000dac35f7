import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { FileCallError, FileProcess, type FolderEntry } from './file-process.ts';
import { inParts } from './parts.ts';
import {
  type Bytes,
  byName,
  checkName,
  isName,
  type StoredFile,
  type Target,
  TargetError,
  type TargetFault,
} from './target.ts';
import { untilAborted } from './waiting.ts';

/** Holds files while they are written. */
const PARTIAL = '.partial';
/** A partial file that has not grown for this long was left by a crash. */
const ABANDONED_MS = 60 * 60 * 1000;
const PART_BYTES = 256 * 1024;
/** One sync of a whole snapshot could take longer than the time limit. */
const SYNC_BYTES = 64 * PART_BYTES;
const NAMES_OF_ONE_CALL = /[^/]+(?:\/[^/]+){0,255}/g;

const FAULTS: Readonly<Record<string, readonly [TargetFault, string?]>> = {
  ENOENT: ['missing', 'no such file'],
  ENOSPC: ['full', 'the disk is full'],
  EDQUOT: ['full', 'the disk quota is exhausted'],
  EACCES: [
    'denied',
    'permission denied (different users need a common group that can write there)',
  ],
  EROFS: ['denied', 'the file system is read-only (under systemd, add the path to ReadWritePaths)'],
  ENOTDIR: ['failed', 'a part of the path is a file, not a directory'],
  ETIMEDOUT: ['unreachable'],
};
/** Errors of a network file system, or of a machine that is short of something. 116 is ESTALE. */
const TEMPORARY =
  /^E(AGAIN|BUSY|INTR|STALE|NOMEM|NOBUFS|[MN]FILE|NOTCONN|CONN|HOST|NET)|error -116$/;

type Call = FileProcess['call'];

/** A directory, which several machines may share. Its file system must have hard links. */
export class DirectoryTarget implements Target {
  readonly url: string;
  readonly #files: FileProcess;
  #sweptAt = 0;

  constructor(path: string, limitMs: number, readsAsOwner: boolean) {
    this.url = resolve(path);
    this.#files = new FileProcess(limitMs, readsAsOwner);
  }

  async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    const path = this.#path(name);
    const call = this.#caller(`write ${path}`, signal);
    const partial = join(this.url, PARTIAL, randomUUID());
    let isHung = false;
    try {
      await this.#sweep(call);
      await call('create', partial);
      let offset = 0;
      for await (const part of inParts(bytes, PART_BYTES)) {
        const end = offset + part.length;
        const isLast = part.length < PART_BYTES;
        await call('write', partial, offset, part, isLast || end % SYNC_BYTES === 0);
        offset = end;
      }
      // Unlike a rename, a link fails if the name is taken.
      return await call('link', partial, path);
    } catch (error) {
      isHung = error instanceof TargetError && error.fault === 'unreachable';
      throw error;
    } finally {
      if (!isHung) await untilAborted(signal, this.#files.call('remove', partial)).catch(() => {});
    }
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const path = this.#path(name);
    const call = this.#caller(`read ${path}`, signal);
    for (let offset = 0; ;) {
      const { bytes, isLast } = await call('read', path, offset, PART_BYTES);
      offset += bytes.length;
      if (bytes.length > 0) yield bytes;
      if (isLast) return;
    }
  }

  async list(prefix: string, signal?: AbortSignal, after = ''): Promise<StoredFile[]> {
    const call = this.#caller(`list ${this.url}`, signal);
    const files: StoredFile[] = [];
    const visit = async (folder: string): Promise<void> => {
      const within = (path: string): string =>
        path.startsWith(folder) ? path.slice(folder.length) : '';
      const path = join(this.url, folder);
      for await (const entry of entriesOf(call, path, within(prefix), within(after))) {
        const name = folder + entry.name;
        if (entry.isFolder) await visit(`${name}/`);
        else if (name.startsWith(prefix) && name > after) files.push({ name, size: entry.size });
      }
    };
    await visit('');
    return files.sort(byName);
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    const path = this.#path(name);
    await this.#caller(`delete ${path}`, signal)('remove', path);
  }

  close(): void {
    this.#files.release();
  }

  #path(name: string): string {
    return join(this.url, checkName(name));
  }

  #caller(action: string, signal: AbortSignal | undefined): Call {
    return (name, ...args) => {
      signal?.throwIfAborted();
      return untilAborted(signal, this.#files.call(name, ...args)).catch((error: unknown) => {
        if (!(error instanceof FileCallError)) throw error;
        const otherwise = TEMPORARY.test(error.code) ? 'busy' : 'failed';
        const [fault, why = error.message] = FAULTS[error.code] ?? [otherwise];
        throw new TargetError(fault, action, why);
      });
    };
  }

  async #sweep(call: Call): Promise<void> {
    const limit = Date.now() - ABANDONED_MS;
    if (this.#sweptAt > limit) return;
    this.#sweptAt = Date.now();
    const folder = join(this.url, PARTIAL);
    for await (const { name, changedMs } of entriesOf(call, folder, '', '')) {
      if (changedMs < limit) await call('remove', join(folder, name));
    }
  }
}

async function* entriesOf(
  call: Call,
  folder: string,
  start: string,
  after: string,
): AsyncGenerator<FolderEntry> {
  for (const [names] of (await call('names', folder, start, after)).matchAll(NAMES_OF_ONE_CALL)) {
    yield* await call('describe', folder, names.split('/').filter(isName));
  }
}
