import { rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pass } from '../../../support/until.ts';

const INTERVAL_MS = 200;

/**
 * Notices when the machine or its disk stalls, by syncing a file again and again. It never asks a
 * server, so a slow server cannot pass for a slow machine.
 */
export class Stalls {
  #longestMs = 0;
  #syncedAt: number | undefined;

  /** Includes a stall that is not over yet. */
  get longestMs(): number {
    return Math.max(this.#longestMs, this.#currentMs());
  }

  async watch(signal: AbortSignal, log: (text: string) => void): Promise<void> {
    const path = join(tmpdir(), `lockstep-stalls-${process.pid}`);
    const file = await open(path, 'w');
    signal.addEventListener('abort', () => rmSync(path, { force: true }));
    while (!signal.aborted) {
      this.#syncedAt = performance.now();
      await pass(INTERVAL_MS);
      await file.write('.', 0);
      await file.datasync();
      this.#longestMs = this.longestMs;
      if (this.#currentMs() > 500) log(`the machine stalled for ${this.#currentMs()} ms`);
    }
    this.#syncedAt = undefined;
    await file.close();
  }

  #currentMs(): number {
    if (this.#syncedAt === undefined) return 0;
    return Math.round(performance.now() - this.#syncedAt - INTERVAL_MS);
  }
}
