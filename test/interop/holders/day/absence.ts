import { readFileSync } from 'node:fs';

const LOOK_MS = 20;

/** The time from a node's SIGTERM until it serves again. */
export interface Absence {
  readonly awayMs: number;
  /** For this part of it, the node's main thread was ready to run, but had no processor. */
  readonly starvedMs: number;
}

/**
 * The clients that know only one node sit out a restart of this length with their default settings.
 * After it, kazoo's next attempt can come too late for its session.
 */
export const AWAY_MS_MAX = 3000;

/** The restart was longer only because of waits for a processor, or consisted mostly of them. */
export const isStarved = ({ awayMs, starvedMs }: Absence): boolean =>
  awayMs > AWAY_MS_MAX && awayMs - starvedMs <= Math.max(AWAY_MS_MAX, starvedMs);

export const describeAbsence = ({ awayMs, starvedMs }: Absence): string =>
  `away for ${awayMs} ms, and waited ${starvedMs} ms of that for a processor`;

/**
 * Times a restart. The kernel counts the waits, so a node that computes or sleeps for too long
 * cannot pass for a slow machine. `pidOf` gives the node's present process, if it has one.
 */
export async function timeAbsence(
  pidOf: () => number | undefined,
  restart: () => Promise<void>,
): Promise<Absence> {
  const start = performance.now();
  const waits = new Map<number, number>();
  const look = (): void => {
    const pid = pidOf();
    const ms = pid && waitedMs(pid);
    if (ms) waits.set(pid, ms);
  };
  const total = (): number => [...waits.values()].reduce((sum, ms) => sum + ms, 0);
  look();
  const before = total();
  const timer = setInterval(look, LOOK_MS);
  await restart().finally(() => clearInterval(timer));
  look();
  return { awayMs: Math.round(performance.now() - start), starvedMs: Math.round(total() - before) };
}

export function waitedMs(pid: number): number | undefined {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')[1]) / 1e6;
  } catch {
    // The process has just ended.
    return undefined;
  }
}
