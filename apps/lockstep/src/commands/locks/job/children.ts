// Process 1 of a container inherits every orphan. Node.js waits only for the processes that it has
// started, so the others would stay as zombies until no process can be started any more.
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { libc } from './libc.ts';
import { zombieChildren } from './process-tree.ts';

/** Reaping one of these would take its exit code away from Node.js. */
const started = new Set<number>();

export function startChild(
  program: string,
  args: readonly string[],
  options: SpawnOptions,
): ChildProcess {
  const child = spawn(program, args, options);
  const { pid } = child;
  if (pid !== undefined) started.add(pid);
  return child.once('exit', () => started.delete(pid!));
}

export function reapOrphans(say: (text: string) => void): void {
  if (process.pid !== 1) return;
  const calls = libc();
  if (calls === null) {
    say('cannot reap orphans as process 1; start it under an init, as with docker run --init');
    return;
  }
  process.on('SIGCHLD', () => {
    for (const pid of zombieChildren()) if (!started.has(pid)) calls.reap(pid);
  });
}
