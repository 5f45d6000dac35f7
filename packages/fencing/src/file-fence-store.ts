import { mkdir, open, readFile, rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { FenceStore } from './fenced-resource.ts';
import { GuardQueue } from './guard-queue.ts';
import { lockFile } from './lock-file.ts';
import { hashedName, resourceName } from './resource-name.ts';
import { checkToken, parseToken } from './token.ts';

/** File names are limited to 255 bytes, and the longest suffix here is `.lock.` plus a UUID. */
const NAME_MAX = 255 - 42;

/** Stores high-water marks in a directory, shared by all processes of one host. */
export class FileFenceStore implements FenceStore {
  readonly transactional: boolean = false;
  readonly #directory: string;
  readonly #waitMs: number;
  readonly #queue = new GuardQueue();
  /** The latest mark that is known to be durable. */
  #synced = '';

  /** `waitMs`: how long one write may wait for another process to finish its own. */
  constructor(directory: string, { waitMs = 10_000 }: { readonly waitMs?: number } = {}) {
    this.#directory = resolve(directory);
    this.#waitMs = waitMs;
  }

  async guard<Result>(
    resource: string,
    token: number,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const [name, checked] = [resourceName(resource), parseToken(token)];
    const path = this.#pathOf(name);
    const mark = { resource: name, token: checked };
    return this.#queue.run(name, mark, async (withNested, isNested) => {
      if (isNested) return withNested(work);
      await makeDirectory(this.#directory);
      const unlock = await lockFile(`${path}.lock`, this.#waitMs);
      try {
        const highest = await readMark(`${path}.mark`);
        checkToken(name, checked, highest);
        if (checked > highest) await writeMark(`${path}.mark`, checked);
        // Sync an equal mark too: its writer may have died between the rename and the sync.
        if (checked > highest || this.#synced !== `${checked} ${name}`) {
          await syncDirectory(this.#directory);
          this.#synced = `${checked} ${name}`;
        }
        return await withNested(work);
      } finally {
        await unlock();
      }
    });
  }

  async highest(resource: string): Promise<number> {
    return readMark(`${this.#pathOf(resourceName(resource))}.mark`);
  }

  #pathOf(name: string): string {
    const encoded = encodeURIComponent(name);
    // Avoid `path.join`: it would resolve the name `..` to the parent directory.
    return `${this.#directory}/${encoded.length <= NAME_MAX ? encoded : hashedName(name)}`;
  }
}

async function readMark(path: string): Promise<number> {
  try {
    return parseToken((await readFile(path, 'utf8')).trim());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw new Error(`cannot read the highest token from ${path}`, { cause: error });
  }
}

/** Syncs the new mark to disk before it replaces the old one. */
async function writeMark(path: string, token: number): Promise<void> {
  const file = await open(`${path}.new`, 'w');
  try {
    await file.writeFile(`${token}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.new`, path);
}

/** A new directory is durable once its parent has been synced. */
async function makeDirectory(directory: string): Promise<void> {
  const first = await mkdir(directory, { recursive: true });
  if (first === undefined) return;
  for (let made = directory; made.length >= first.length; made = dirname(made)) {
    await syncDirectory(dirname(made));
  }
}

async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  const handle = await open(directory, 'r');
  try {
    await handle.sync();
  } catch (error) {
    // Some file systems cannot sync a directory, such as shared folders of virtual machines.
    if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
  } finally {
    await handle.close();
  }
}
