import type { CheckpointDirectory, Scheduler } from '@lockstep/model';
import type { OpenLog } from '../src/contract.ts';
import { openLevelLog } from '../src/testing/level-log.ts';
import type { LogFixture } from '../src/testing/log-driver.ts';
import { MemoryCheckpointDisk } from '../src/testing/memory-checkpoint-store.ts';
import { MemoryDisk } from '../src/testing/memory-file-system.ts';
import { MemoryLogContents, openMemoryLog } from '../src/testing/memory-log-store.ts';
import { openWal, type WalOptions } from '../src/wal/open-wal.ts';
import { seededRandom, Turns } from './turns.ts';

/** Small enough that a few appends cross segments and leave the cache. */
export const SMALL: Partial<WalOptions> = {
  segmentBytes: 32 * 1024,
  firstSegmentBytes: 16 * 1024,
  cacheBytesMax: 10_000,
};

export function memoryWorld(seed = 1) {
  const turns = new Turns();
  const disk = new MemoryDisk({ random: seededRandom(seed), scheduler: turns, clock: turns });
  return { turns, disk };
}

export async function memoryLogFixture(): Promise<LogFixture> {
  const turns = new Turns();
  const open = openMemoryLog(turns, new MemoryLogContents());
  return { open, drive: () => void turns.drain(), dispose: async () => {} };
}

export async function walFixture(options: Partial<WalOptions> = SMALL): Promise<LogFixture> {
  const { turns, disk } = memoryWorld();
  const wal = openWal(disk.mount(), { scheduler: turns, clock: turns, ...options });
  return { open: wal, drive: () => void turns.drain(), dispose: async () => {} };
}

/** A level log over a directory of checkpoints; each open of the log opens the checkpoint. */
export function levelLogOn(directory: CheckpointDirectory, scheduler: Scheduler): OpenLog {
  return (identity, bootstrap, handlers, done) => {
    const open = (create: boolean): void =>
      directory.open('log', create, (error, store) => {
        if (error?.code === 'ENOENT' && !create) open(true);
        else if (error !== undefined) done(error, undefined as never, undefined as never);
        else openLevelLog(store, { scheduler })(identity, bootstrap, handlers, done);
      });
    open(false);
  };
}

export async function memoryLevelLogFixture(): Promise<LogFixture> {
  const turns = new Turns();
  const disk = new MemoryCheckpointDisk({ random: seededRandom(1), scheduler: turns });
  const open = levelLogOn(disk.mount(), turns);
  return { open, drive: () => void turns.drain(), dispose: async () => {} };
}
