// What the clients saw, on the clock of their one process, and what must be true of it.

/** The time in which a client could rely on a lock. */
export interface Hold {
  readonly lock: string;
  readonly token: number;
  readonly fromMs: number;
  untilMs: number;
}

/** An acknowledged write. */
export interface Write {
  readonly value: string;
  readonly atMs: number;
}

/** `holds` are in the order in which they began. */
export function violations(
  holds: readonly Hold[],
  writes: readonly Write[],
  stored: ReadonlySet<string>,
): string[] {
  const found = writes.filter(({ value }) => !stored.has(value)).map((one) => `lost ${one.value}`);
  const latest = new Map<string, Hold>();
  for (const hold of holds) {
    const { lock, token, fromMs } = hold;
    const before = latest.get(lock);
    if (before && fromMs < before.untilMs) found.push(`two holders: ${before.token} and ${token}`);
    if (before && token <= before.token) found.push(`token ${token} after ${before.token}`);
    latest.set(lock, hold);
  }
  return found;
}

export function longestPauseMs(writes: readonly Write[], sinceMs: number): number {
  const times = [sinceMs, ...writes.map(({ atMs }) => atMs).filter((atMs) => atMs > sinceMs)];
  return Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]!));
}
