const NANOSECONDS: Readonly<Record<string, bigint>> = {
  ns: 1n,
  us: 1000n,
  µs: 1000n,
  μs: 1000n,
  ms: 1_000_000n,
  s: 1_000_000_000n,
  m: 60_000_000_000n,
  h: 3_600_000_000_000n,
};

const LENGTH_MAX = 100;

/** Parses a Go duration such as `1m30s` or `9.5s` into nanoseconds. Undefined if invalid. */
export function parseGoDuration(text: string): bigint | undefined {
  const unsigned = text.replace(/^[+-]/, '');
  if (unsigned === '0') return 0n;
  if (unsigned === '' || text.length > LENGTH_MAX) return undefined;
  const part = /(\d*)(?:\.(\d*))?(ns|us|µs|μs|ms|s|m|h)/y;
  let total = 0n;
  while (part.lastIndex < unsigned.length) {
    const [, whole = '', fraction = '', unit = ''] = part.exec(unsigned) ?? [];
    if (whole + fraction === '') return undefined;
    total += (BigInt(whole + fraction) * NANOSECONDS[unit]!) / 10n ** BigInt(fraction.length);
  }
  if (total >= 2n ** 63n) return undefined;
  return text.startsWith('-') ? -total : total;
}

/** Rounded up, so that nothing ends early. */
export const millisecondsOf = (nanoseconds: bigint): number => Math.ceil(Number(nanoseconds) / 1e6);
