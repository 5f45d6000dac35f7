const TIMEOUT = /^\d{1,8}[HMSmun]$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Parses a `grpc-timeout` header. Undefined if invalid. */
export function timeoutMs(header: string): number | undefined {
  if (!TIMEOUT.test(header)) return undefined;
  return Math.min(Number(header.slice(0, -1)) * UNIT_MS[header.at(-1)!]!, TIMER_MS_MAX);
}

/** The client's own timer should fire first, although clocks differ and Node's can be early. */
export const withGraceMs = (ms: number): number => Math.min(1.25 * ms + 20, TIMER_MS_MAX);
