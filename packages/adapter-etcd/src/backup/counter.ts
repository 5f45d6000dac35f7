/** Numbers are exact below 2^53. This leaves room for a restore's floor and for later writes. */
export const COUNTER_MAX: bigint = 2n ** 53n - 2n ** 48n;

/** A number from a snapshot that writes will raise. Above 2^53 no member could load its row. */
export function checkedCounter(what: string, value: number | bigint): number {
  if (value >= 0 && value <= COUNTER_MAX) return Number(value);
  throw new Error(`the snapshot is damaged: ${what} is ${value}; use another snapshot`);
}
