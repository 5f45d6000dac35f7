// Starts and instructs lock-watchdog.ts. One such process serves all commands of this process, and
// lives only while there is one.
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { startChild } from './children.ts';

let watchdog: ChildProcess | undefined;
const watched = new Set<string>();

function start(): ChildProcess | undefined {
  const script = fileURLToPath(new URL('./lock-watchdog.js', import.meta.url));
  const child = startChild(process.execPath, [script], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  child.on('error', () => undefined).stdin?.on('error', () => undefined);
  child.on('exit', () => {
    if (watchdog === child) watchdog = undefined;
  });
  return child.pid === undefined ? undefined : child;
}

/**
 * Sets the time at which the command with these markers is killed. Each call says all there is to
 * know, so a watchdog that has died is replaced. Returns false if none could be started.
 */
export function watch(markers: readonly string[], pid: number, killAtMs: number): boolean {
  try {
    watchdog ??= start();
  } catch {}
  if (watchdog === undefined) return false;
  watched.add(markers.join());
  watchdog.stdin!.write(`${JSON.stringify({ markers, pid, killAtMs })}\n`);
  return true;
}

export function dismiss(markers: readonly string[]): void {
  watched.delete(markers.join());
  if (watched.size > 0) watchdog?.stdin?.write(`${JSON.stringify({ markers })}\n`);
  else {
    watchdog?.kill('SIGKILL');
    watchdog = undefined;
  }
}
