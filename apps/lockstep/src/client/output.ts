import { printable } from '@lockstep/model';

/** Prints one line of JSON that is safe in a terminal and parses to the same value. */
export function printJson(value: unknown): void {
  console.log(printable(JSON.stringify(value)));
}

/** A copy of a member's JSON answer with every string escaped for a terminal. */
export function forTerminal<T>(answer: T): T {
  const escaped = (_: string, value: unknown): unknown =>
    typeof value === 'string' ? printable(value) : value;
  return JSON.parse(JSON.stringify(answer), escaped) as T;
}

/** Prints the result of a command as JSON, or as one line of text that is safe in a terminal. */
export function printResult(json: boolean | undefined, value: unknown, line: string): void {
  if (json) printJson(value);
  else console.log(printable(line));
}

/** `4.2 s`, `3 min 20 s`, `5 h 12 min`. */
export function formatMs(ms: number): string {
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 120) return `${minutes} min ${Math.floor(ms / 1000) % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

export { shellWord } from '@lockstep/model/names';

/**
 * Lets a command finish with its own exit code when its reader, such as `head`, has ended. Output
 * that is lost in another way, as on a full disk, turns success into failure.
 */
export function surviveOutputErrors(): void {
  let lost: Error | undefined;
  process.stderr.on('error', () => {});
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // A command with its own listener, such as `serve` or `lock`, decides for itself.
    if (error.code !== 'EPIPE' && process.stdout.listenerCount('error') === 1) lost ??= error;
  });
  process.on('exit', (code) => {
    if (lost === undefined) return;
    console.error(`lockstep: the command ran, but its output is incomplete: ${lost.message}`);
    if (code === 0) process.exitCode = 1;
  });
}

/** For a command that prints until it is stopped: ends it when its reader, such as `head`, ends. */
export function exitWhenOutputCloses(): void {
  process.stdout.on('error', ({ code }: NodeJS.ErrnoException) =>
    process.exit(code === 'EPIPE' ? 0 : 1),
  );
}
