// LevelDB takes no mode for its files, so only the umask keeps a checkpoint from other users.
import { isMainThread, workerData } from 'node:worker_threads';

/** Returns the umask that the process had. A worker cannot set one: its parent has done that. */
export const restrictUmask = (): number =>
  isMainThread ? process.umask(0o077) : (workerData.umask as number);
