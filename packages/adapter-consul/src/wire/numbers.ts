/** An unsigned 64-bit integer in decimal digits. Undefined if it is none. */
export function parseUint64(text: string): bigint | undefined {
  if (!/^\d{1,64}$/.test(text)) return undefined;
  const value = BigInt(text);
  return value < 2n ** 64n ? value : undefined;
}

/** No revision reaches the largest safe integer, so it can stand for all larger indexes. */
export const toIndex = (value: bigint): number => Math.min(Number(value), Number.MAX_SAFE_INTEGER);
