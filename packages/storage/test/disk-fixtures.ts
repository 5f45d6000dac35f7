import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A directory on the real disk, and its removal. */
export async function temporaryDirectory(): Promise<{ path: string; dispose(): Promise<void> }> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-storage-'));
  return { path, dispose: () => rm(path, { recursive: true, force: true }) };
}

export {
  nodeClock as realClock,
  nodeScheduler as realScheduler,
} from '../../../apps/lockstep/src/member/node-ports.ts';
