import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { link, mkdir, open, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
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

/** Holds files while they are written. */
const PARTIAL = '.partial';
/** A partial file that has not grown for this long was left by a crash. */
const ABANDONED_MS = 60 * 60 * 1000;

const FAULTS: Readonly<Record<string, readonly [TargetFault, string]>> = {
  ENOENT: ['missing', 'no such file'],
  ENOSPC: ['full', 'the disk is full'],
  EDQUOT: ['full', 'the disk quota is exhausted'],
  EACCES: ['denied', 'permission denied'],
  EROFS: ['denied', 'the file system is read-only'],
  ENOTDIR: ['failed', 'a part of the path is a file, not a directory'],
};

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException)?.code;

/** A directory, which several machines may share. Its file system must have hard links. */
export class DirectoryTarget implements Target {
  readonly url: string;
  #sweptAt = 0;

  constructor(path: string) {
    this.url = resolve(path);
  }

  async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    const path = this.#path(name);
    const part = join(this.url, PARTIAL, randomUUID());
    try {
      await makeDirectory(dirname(part));
      await this.#sweep();
      await writeFile(part, bytes, { mode: 0o600, flag: 'wx', signal });
      await sync(part);
      await makeDirectory(dirname(path));
      signal?.throwIfAborted();
      // Unlike a rename, a link fails if the name is taken.
      const isNew = await link(part, path).then(
        () => true,
        (error) => (codeOf(error) === 'EEXIST' ? false : Promise.reject(error)),
      );
      await sync(dirname(path));
      return isNew;
    } catch (error) {
      throw explained(error, `write ${path}`, signal);
    } finally {
      await rm(part, { force: true }).catch(() => {});
    }
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const path = this.#path(name);
    try {
      signal?.throwIfAborted();
      yield* createReadStream(path, { signal, highWaterMark: 256 * 1024 });
    } catch (error) {
      throw explained(error, `read ${path}`, signal);
    }
  }

  async list(prefix: string, signal?: AbortSignal): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const visit = async (folder: string): Promise<void> => {
      for (const entry of (await readdir(join(this.url, folder)).catch(unlessGone)) ?? []) {
        signal?.throwIfAborted();
        const name = folder + entry;
        if (!isName(name) || !(name.startsWith(prefix) || prefix.startsWith(`${name}/`))) continue;
        const stats = await stat(join(this.url, name)).catch(unlessGone);
        if (stats?.isDirectory()) await visit(`${name}/`);
        else if (stats?.isFile() && name.startsWith(prefix)) files.push({ name, size: stats.size });
      }
    };
    try {
      signal?.throwIfAborted();
      await visit('');
    } catch (error) {
      throw explained(error, `list ${this.url}`, signal);
    }
    return files.sort(byName);
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    const path = this.#path(name);
    signal?.throwIfAborted();
    await rm(path, { force: true }).catch((error) => {
      throw explained(error, `delete ${path}`, signal);
    });
  }

  close(): void {}

  #path(name: string): string {
    return join(this.url, checkName(name));
  }

  async #sweep(): Promise<void> {
    const limit = Date.now() - ABANDONED_MS;
    if (this.#sweptAt > limit) return;
    this.#sweptAt = Date.now();
    for (const name of await readdir(join(this.url, PARTIAL))) {
      const path = join(this.url, PARTIAL, name);
      const stats = await stat(path).catch(unlessGone);
      if (stats !== undefined && stats.mtimeMs < limit) await rm(path, { force: true });
    }
  }
}

/** Another member can delete a file at any time. */
function unlessGone(error: unknown): undefined {
  if (codeOf(error) !== 'ENOENT') throw error;
}

async function sync(path: string): Promise<void> {
  const file = await open(path, 'r');
  await file.sync().finally(() => file.close());
}

async function makeDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made))
    await sync(dirname(made));
}

function explained(error: unknown, action: string, signal: AbortSignal | undefined): unknown {
  if (signal?.aborted) return signal.reason;
  if ((error as NodeJS.ErrnoException)?.syscall === undefined) return error;
  const [fault, why] = FAULTS[codeOf(error)!] ?? ['failed', (error as Error).message];
  return new TargetError(fault, action, why);
}
