import { execFileSync, spawnSync } from 'node:child_process';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { testsWith } from '../support/tools.ts';

const SHIM = fileURLToPath(new URL('./slow-disk.c', import.meta.url));
const PROBE = fileURLToPath(new URL('./slow-disk-probe.js', import.meta.url));
const PROBE_DELAY_MS = 50;
/** Room for a first segment, its spare, the image and what a run writes. */
const DISK_BYTES = 768 << 20;

const works = (command: string, args: readonly string[]): boolean =>
  spawnSync(command, args, { stdio: 'ignore' }).status === 0;

/** Small disks of their own for the members, which can be filled; needs root for the mounts. */
export class SmallDisks {
  readonly #mounts: string[] = [];

  /** Why there are none, or undefined. */
  static missing(): string | undefined {
    // Being root is not enough: in most containers root may not mount.
    const trial = mkdtempSync(join(tmpdir(), 'lockstep-mount-'));
    const mounts = works('mount', ['-t', 'tmpfs', 'tmpfs', trial]);
    if (mounts) works('umount', ['-l', trial]);
    rmSync(trial, { recursive: true });
    return mounts ? undefined : 'small disks need the right to mount a tmpfs';
  }

  /** A data directory on a new disk. */
  add(name: string, directory: string): string {
    const mount = join(directory, `${name}-disk`);
    mkdirSync(mount, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'tmpfs', mount]);
    this.#mounts.push(mount);
    return join(mount, 'data');
  }

  /** Leaves no byte free. */
  fill(name: string): void {
    const mount = this.#of(name);
    const file = openSync(join(mount, 'ballast'), 'a');
    try {
      for (const size of [1 << 20, 4096, 1]) {
        const piece = Buffer.alloc(size);
        try {
          for (;;) writeSync(file, piece);
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
        }
      }
    } finally {
      closeSync(file);
    }
  }

  empty(name: string): void {
    rmSync(join(this.#of(name), 'ballast'), { force: true });
  }

  unmount(): void {
    for (const mount of this.#mounts) works('umount', ['-l', mount]);
  }

  #of(name: string): string {
    const mount = this.#mounts.find((each) => each.endsWith(`/${name}-disk`));
    if (mount === undefined) throw new Error(`${name} has no disk of its own`);
    return mount;
  }
}

/** Slow syncs, by a library loaded before libc; needs a C compiler. */
export class SlowDisks {
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Why there are none, or undefined. */
  static missing(): string | undefined {
    if (process.platform !== 'linux') return 'slow disks need Linux';
    return testsWith('cc') ? undefined : 'slow disks need a C compiler';
  }

  static build(directory: string): SlowDisks {
    const library = join(directory, 'slow-disk.so');
    execFileSync('cc', ['-shared', '-fPIC', '-O1', '-o', library, SHIM, '-ldl']);
    const disks = new SlowDisks(directory);
    disks.#checkEffect();
    return disks;
  }

  /** Builds of Node.js call different functions of libc. One that is not wrapped stays fast. */
  #checkEffect(): void {
    const env = { ...process.env, ...this.env('probe') };
    this.set('probe', PROBE_DELAY_MS);
    const args = [PROBE, join(this.#directory, 'probe')];
    const output = execFileSync(process.execPath, args, { env, encoding: 'utf8' });
    const times = Object.entries(JSON.parse(output) as Record<string, number>);
    const missed = times.filter(([, ms]) => ms < PROBE_DELAY_MS).map(([call]) => call);
    if (missed.length === 0) return;
    throw new Error(
      `slow-disk.c does not delay ${missed.join(', ')} in ${process.execPath}. Wrap the functions of libc that it calls.`,
    );
  }

  env(name: string): NodeJS.ProcessEnv {
    this.set(name, 0);
    return {
      LD_PRELOAD: join(this.#directory, 'slow-disk.so'),
      LOCKSTEP_SLOW_DISK: this.#file(name),
    };
  }

  /** Every sync of the member takes so much longer. */
  set(name: string, delayMs: number): void {
    writeFileSync(this.#file(name), String(delayMs));
  }

  #file(name: string): string {
    return join(this.#directory, `${name}-sync-ms`);
  }
}
