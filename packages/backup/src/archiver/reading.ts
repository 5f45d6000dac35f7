// Tells a file that cannot be read, as after a disk error or in cold storage, from an outage.
import { BinaryFormatError, utf8Bytes } from '@lockstep/model';
import { notesPrefix } from '../format/notes.ts';
import { isRefusal, readsAny } from '../target/target.ts';
import type { Run } from './job.ts';

const ATTEMPTS = 3;
const PAUSE_MS = 2000;
const DAY_MS = 86_400_000;

/**
 * Reads a file of a timeline with `use`. If the target keeps refusing it while it serves one of
 * `others` or a new file, this throws BinaryFormatError, as for any other damage.
 */
export async function readStored<T>(
  run: Run,
  name: string,
  use: (bytes: AsyncIterable<Uint8Array>) => Promise<T>,
  others: readonly string[] = [],
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await use(run.get(name));
    } catch (error) {
      if (!isRefusal(error)) throw error;
      if (attempt === ATTEMPTS) throw new BinaryFormatError(error.message);
      if (!(await readsAny(run, others)) && !(await readsNewFile(run, name))) throw error;
    }
    await run.pause(PAUSE_MS);
  }
}

/** After a lost key, only new files can be read. Refused deletes leave one probe a day. */
async function readsNewFile(run: Run, beside: string): Promise<boolean> {
  const day = Math.floor(run.clock.wallMs() / DAY_MS);
  const name = `${notesPrefix(beside.split('/')[0]!)}probe-${day}`;
  await run.put(name, [utf8Bytes('\n')]).catch(unlessRefused);
  const isRead = await readsAny(run, [name]);
  await run.delete(name).catch(unlessRefused);
  return isRead;
}

function unlessRefused(error: unknown): void {
  if (!isRefusal(error)) throw error;
}

export function unlessDamaged(error: unknown): undefined {
  if (!(error instanceof BinaryFormatError)) throw error;
}
