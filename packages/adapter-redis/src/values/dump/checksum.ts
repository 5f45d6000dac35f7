import type { ByteString } from '@lockstep/model';

/** The Jones CRC-64 polynomial, reflected, as its low and high halves. */
const POLYNOMIAL = [0xac4bc9b5, 0x95ac9329] as const;
const lows = new Int32Array(256);
const highs = new Int32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let low = byte;
  let high = 0;
  for (let bit = 0; bit < 8; bit++) {
    const isOdd = (low & 1) === 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (isOdd) {
      low ^= POLYNOMIAL[0];
      high ^= POLYNOMIAL[1];
    }
  }
  lows[byte] = low;
  highs[byte] = high;
}

/** The CRC-64 of the bytes before `end`, little-endian. */
export function checksum(bytes: ByteString, end: number): ByteString {
  let low = 0;
  let high = 0;
  for (let i = 0; i < end; i++) {
    const at = (low ^ bytes.charCodeAt(i)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ lows[at]!;
    high = (high >>> 8) ^ highs[at]!;
  }
  const parts = [
    low,
    low >>> 8,
    low >>> 16,
    low >>> 24,
    high,
    high >>> 8,
    high >>> 16,
    high >>> 24,
  ];
  return String.fromCharCode(...parts.map((part) => part & 0xff));
}
