import { randomUUID } from 'node:crypto';
import { link, readFile, rm, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { identifySelf, isDead } from './process-identity.ts';

const POLL_MS = 10;

/**
 * Excludes the other processes of this host. There is no time limit on holding: a paused holder
 * keeps the others waiting. Only a holder that is certainly dead loses the lock.
 */
export async function lockFile(path: string, waitMs: number): Promise<() => Promise<void>> {
  const id = randomUUID();
  const self = `${await identifySelf()} ${id}`;
  // Write first and then hard-link, so that the lock file never exists without its holder's name.
  const own = `${path}.${id}`;
  try {
    await writeFile(own, self);
    const deadline = performance.now() + waitMs;
    while (!(await tryLock(path, own))) {
      if (performance.now() > deadline) {
        const [pid] = ((await readHolder(path)) ?? '').split(' ');
        throw new Error(
          `${path} has been held by process ${pid} for more than ${waitMs} ms. ` +
            'If that process ran in another container and has ended, delete the file',
        );
      }
      await sleep(POLL_MS);
    }
  } finally {
    await rm(own, { force: true });
  }
  return async () => {
    if ((await readHolder(path)) === self) await rm(path);
  };
}

/** Takes the lock if it is free or its holder is dead. */
async function tryLock(path: string, own: string): Promise<boolean> {
  if (await linkOnce(own, path)) return true;
  const holder = await readHolder(path);
  if (holder !== undefined && (await isDead(holder))) await breakLock(path, own, holder);
  return linkOnce(own, path);
}

/** Returns false if `path` already exists. */
async function linkOnce(own: string, path: string): Promise<boolean> {
  try {
    await link(own, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

async function readHolder(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
}

/**
 * Removes a dead holder's lock. It checks the holder again under a second lock. Otherwise two
 * processes could see the dead holder, and the slower could remove the faster one's new lock. The
 * second lock is a lock file too, so it is broken in the same way if its holder dies.
 */
async function breakLock(path: string, own: string, dead: string): Promise<void> {
  const breaking = `${path}.breaking`;
  if (!(await tryLock(breaking, own))) return;
  try {
    if ((await readHolder(path)) === dead) await rm(path);
  } finally {
    await rm(breaking);
  }
}
