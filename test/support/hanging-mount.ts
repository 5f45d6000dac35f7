import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { testsWith } from './tools.ts';

const SOURCE = fileURLToPath(new URL('./hanging-mount.c', import.meta.url));

export const testsWithMount: boolean = process.platform === 'linux' && testsWith('gcc');

export interface HangingMount {
  /** For the processes that see the directory as this mount. */
  readonly env: Readonly<Record<string, string>>;
  hang(): void;
  resume(): void;
}

/** Stands in for NFS at `directory` until the running test ends. */
export function hangingMount(directory: string, { squashesRoot = false } = {}): HangingMount {
  const own = mkdtempSync(join(tmpdir(), 'lockstep-mount-'));
  onTestFinished(() => rmSync(own, { recursive: true, force: true }));
  chmodSync(own, 0o755);
  const [library, flag] = [join(own, 'mount.so'), join(own, 'hangs')];
  execFileSync('gcc', ['-shared', '-fPIC', '-o', library, SOURCE, '-ldl']);
  return {
    env: {
      LD_PRELOAD: library,
      TEST_MOUNT: directory,
      TEST_MOUNT_HANGS: flag,
      ...(squashesRoot && { TEST_MOUNT_SQUASHES: '1' }),
    },
    hang: () => writeFileSync(flag, ''),
    resume: () => rmSync(flag, { force: true }),
  };
}
