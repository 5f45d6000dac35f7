import { pass } from '../../../support/until.ts';
import { waitedMs } from './absence.ts';

const INTERVAL_MS = 250;
const WINDOW_MS = 4000;

/** Notices when other work keeps a running node from the processor. */
export class Crowding {
  /** The longest that one node has waited for a processor within 4 s. */
  longestMs = 0;

  async watch(pidOf: () => number | undefined, signal: AbortSignal): Promise<void> {
    let looks: { pid: number; atMs: number; ms: number }[] = [];
    for (; !signal.aborted; await pass(INTERVAL_MS)) {
      const [pid, atMs] = [pidOf(), performance.now()];
      const ms = pid === undefined ? undefined : waitedMs(pid);
      if (pid === undefined || ms === undefined) continue;
      looks = looks.filter((look) => look.pid === pid && atMs - look.atMs <= WINDOW_MS);
      looks.push({ pid, atMs, ms });
      this.longestMs = Math.max(this.longestMs, Math.round(ms - looks[0]!.ms));
    }
  }
}
