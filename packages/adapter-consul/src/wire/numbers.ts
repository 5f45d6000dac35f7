const UINT64_END = 2n ** 64n;

export function parseUint64(text: string): bigint | undefined {
  if (!/^\d{1,64}$/.test(text)) return undefined;
  const value = BigInt(text);
  return value < UINT64_END ? value : undefined;
}

/** Clamping is safe: no revision reaches the largest safe integer. */
export const toIndex = (value: bigint): number => Math.min(Number(value), Number.MAX_SAFE_INTEGER);
