// A process that `lockstep` starts beside the commands that hold a lock. It stops them in time when
// `lockstep` itself cannot, because it was killed or suspended.
//
// Each line on stdin is an `Instruction` in JSON. The end of stdin means that `lockstep` has died.
import { createInterface } from 'node:readline';
import { monotonicMs } from '../../../client/monotonic.ts';
import { NO_PID, ProcessTree } from './process-tree.ts';

interface Instruction {
  /** Those of `ProcessTree`. They also identify the command. */
  readonly markers: string[];
  /** NO_PID until the command has started. */
  readonly pid?: number;
  /** A time of `monotonicMs`. Without it, the command is no longer watched. */
  readonly killAtMs?: number;
}

interface Watched {
  readonly pid: number;
  readonly tree: ProcessTree;
  readonly killAtMs: number;
  readonly timer: NodeJS.Timeout;
}

const GRACE_MS_MAX = 10_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

const commands = new Map<string, Watched>();

function follow({ markers, pid = NO_PID, killAtMs }: Instruction): void {
  const id = markers.join();
  const before = commands.get(id);
  clearTimeout(before?.timer);
  commands.delete(id);
  if (killAtMs === undefined) return;
  const tree = before?.pid === pid ? before.tree : new ProcessTree(pid, markers);
  // Timers fire before input is read, so first let a renewal in the pipe be processed.
  const expire = (): unknown =>
    setImmediate(() => commands.get(id)?.timer === timer && tree.stop(0));
  const timer = setTimeout(expire, Math.min(Math.max(1, killAtMs - monotonicMs()), TIMER_MS_MAX));
  commands.set(id, { pid, tree, killAtMs, timer });
}

// A supervisor may signal every process of a service. The watchdog must survive that.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => undefined);

createInterface({ input: process.stdin })
  // A writer that is killed may leave half a line.
  .on('line', (line) => line.endsWith('}') && follow(JSON.parse(line)))
  .on('close', async () => {
    const latestMs = monotonicMs() + GRACE_MS_MAX;
    const all = [...commands.values()];
    await Promise.all(all.map(({ tree, killAtMs }) => tree.stop(Math.min(killAtMs, latestMs))));
    process.exit(0);
  });
