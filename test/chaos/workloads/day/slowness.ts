import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pass } from '../../../support/until.ts';
import { NODES, type Nodes } from '../../nodes.ts';
import type { Supervisor } from '../../supervisor.ts';

const INTERVAL_MS = 250;
const WINDOW_MS = 4000;
/** With a disturbance of a second on top, this reaches Redisson's time limit of 3 s. */
const SLOW_MS = 2000;

/**
 * Calls `onSlow` when a sync of a file takes 2 s, or a node has waited for a processor for 2 s out
 * of 4. It asks only the kernel, so a slow node cannot pass for a slow machine.
 */
export async function watchMachine(
  { directory, signal }: Supervisor,
  nodes: Nodes,
  onSlow: (why: string) => void,
): Promise<void> {
  await using file = await open(join(directory, 'sync-probe'), 'w');
  let looks: { pid: number; atMs: number; waitedMs: number }[] = [];
  while (!signal.aborted) {
    const dueMs = performance.now() + INTERVAL_MS;
    await pass(INTERVAL_MS);
    await file.write('.', 0);
    await file.datasync();
    const atMs = performance.now();
    if (atMs - dueMs >= SLOW_MS) onSlow(`it stalled for ${Math.round(atMs - dueMs)} ms`);
    looks = looks.filter((look) => atMs - look.atMs <= WINDOW_MS);
    for (const pid of NODES.flatMap((node) => nodes.pid(node) ?? [])) {
      // The process may have just ended.
      const text = await readFile(`/proc/${pid}/schedstat`, 'latin1').catch(() => '0 0');
      const waitedMs = Number(text.split(' ')[1]) / 1e6;
      looks.push({ pid, atMs, waitedMs });
      if (waitedMs - looks.find((look) => look.pid === pid)!.waitedMs < SLOW_MS) continue;
      onSlow('a node waited half of the time for a processor');
      looks = [];
    }
  }
}
