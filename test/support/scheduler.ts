// `lockstep schedule` and `lockstep crontab` as processes of a test.
import { once } from 'node:events';
import { onTestFinished } from 'vitest';
import { MAIN } from './cluster.ts';
import { spawnTied } from './processes.ts';

/** `before` is a program that starts the command, such as `unshare`. */
export function startScheduler(words: string[], variables: object, before: string[] = []) {
  const [program, ...rest] = [...before, process.execPath, MAIN, ...words];
  const child = spawnTied(program, rest, { env: { PATH: process.env.PATH, ...variables } });
  onTestFinished(() => void child.kill('SIGKILL'));
  const run = { child, stdout: '', stderr: '', exit: once(child, 'exit').then(([code]) => code) };
  child.stdout!.on('data', (chunk) => (run.stdout += chunk));
  child.stderr!.on('data', (chunk) => (run.stderr += chunk));
  return run;
}
