import { describe, expect, it } from 'vitest';
import { LevelCheckpointDirectory } from '../src/level-checkpoint-directory.ts';
import { NodeFileSystem } from '../src/node-file-system.ts';
import type { LogFixture } from '../src/testing/log-driver.ts';
import { runLogStoreSuite } from '../src/testing/log-store-suite.ts';
import { openWal } from '../src/wal/open-wal.ts';
import { realClock, realScheduler, temporaryDirectory } from './disk-fixtures.ts';
import {
  levelLogOn,
  memoryLevelLogFixture,
  memoryLogFixture,
  SMALL,
  walFixture,
} from './virtual-fixtures.ts';

const framework = { describe, it, expect };

async function diskWalFixture(): Promise<LogFixture> {
  const { path, dispose } = await temporaryDirectory();
  const open = openWal(new NodeFileSystem(path), {
    ...SMALL,
    scheduler: realScheduler,
    clock: realClock,
  });
  return { open, drive: () => {}, dispose };
}

async function levelLogFixture(): Promise<LogFixture> {
  const { path, dispose } = await temporaryDirectory();
  const open = levelLogOn(new LevelCheckpointDirectory(path), realScheduler);
  return { open, drive: () => {}, dispose };
}

runLogStoreSuite(framework, 'the memory log', memoryLogFixture);
runLogStoreSuite(framework, 'the write-ahead log on a memory disk', () => walFixture());
runLogStoreSuite(framework, 'the write-ahead log on the real disk', diskWalFixture);
runLogStoreSuite(framework, 'the level log on a memory checkpoint', memoryLevelLogFixture);
runLogStoreSuite(framework, 'the level log on classic-level', levelLogFixture);
