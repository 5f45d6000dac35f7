import type { ByteString } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import { parseDecimal, splitHexadecimal } from '../wire/float.ts';

/**
 * The 80-bit floats that Redis adds on x86-64, as `mantissa * 2 ** exponent`. Integer arithmetic
 * gives every member the same result on any processor. Infinity needs no sign, because a sum that
 * involves it is never stored.
 */
export type LongDouble = Finite | 'infinite';

interface Finite {
  readonly mantissa: bigint;
  readonly exponent: number;
}

const ZERO: Finite = { mantissa: 0n, exponent: 0 };
const MANTISSA_BITS = 64;
/** Exponents of the smallest positive number, and of the first that is too large. */
const EXPONENT_MIN = -16_445;
const EXPONENT_END = 16_384;
/** The longest text that Redis parses. */
const TEXT_BYTES_MAX = 5119;
/** Beyond this power of ten no digits bring a number back into range. */
const POWER_MAX = 2 * TEXT_BYTES_MAX;
const DECIMALS = 17;
/** Steps per digit of an operand written out in full. They also cover adding and printing. */
const DIGIT_STEPS = 2;
/** Fixed steps per operand, since even a short one allocates a dozen bigints. */
const OPERAND_STEPS = 100;

const magnitude = (value: bigint) => (value < 0n ? -value : value);

function bitLength(value: bigint): number {
  const hex = magnitude(value).toString(16);
  return 4 * (hex.length - 1) + 32 - Math.clz32(Number.parseInt(hex[0]!, 16));
}

/** `value / 2 ** bits`, rounded to nearest, ties to even. */
function shiftRounding(value: bigint, bits: number): bigint {
  const shift = BigInt(bits);
  if (bits <= 0) return value << -shift;
  const odd = (value >> shift) & 1n;
  return (value + (1n << (shift - 1n)) - 1n + odd) >> shift;
}

function nearest(exact: bigint, scale: number): LongDouble {
  const exponent = Math.max(EXPONENT_MIN, scale + bitLength(exact) - MANTISSA_BITS);
  const mantissa = shiftRounding(exact, exponent - scale);
  if (mantissa === 0n) return ZERO;
  return exponent + bitLength(mantissa) > EXPONENT_END ? 'infinite' : { mantissa, exponent };
}

/** Nearest to `digits * 10 ** power`. */
function fromDecimal(digits: bigint, power: number): LongDouble {
  const factor = 10n ** BigInt(Math.abs(power));
  if (power >= 0) return nearest(digits * factor, 0);
  const extra = bitLength(factor) + MANTISSA_BITS + 2;
  const scaled = magnitude(digits) << BigInt(extra);
  // Sticky bit: it records any remainder, so that a near tie is not rounded as a tie.
  const quotient = (scaled / factor) | (scaled % factor === 0n ? 0n : 1n);
  return nearest(digits < 0n ? -quotient : quotient, -extra);
}

function fromHexadecimal(execution: Execution, text: ByteString): LongDouble | undefined {
  const parts = splitHexadecimal(text);
  if (parts === undefined) return undefined;
  execution.spend(OPERAND_STEPS + DIGIT_STEPS * (text.length + DECIMALS));
  const integer = BigInt(parts.sign) * BigInt(parts.integer);
  if (integer === 0n) return ZERO;
  if (Math.abs(parts.exponent) > 2 * EXPONENT_END) return undefined;
  execution.spend(Math.abs(parts.exponent));
  const value = nearest(integer, parts.exponent);
  return value === 'infinite' || value === ZERO ? undefined : value;
}

/** Returns undefined if the text is not a number or out of range. Charges for the work. */
export function parseLongDouble(execution: Execution, text: ByteString): LongDouble | undefined {
  if (text.length > TEXT_BYTES_MAX) return undefined;
  if (parseDecimal(text) === undefined) return fromHexadecimal(execution, text);
  if (/inf/i.test(text)) return 'infinite';
  const [decimal = '', powerText = '0'] = text.split(/e/i);
  const [whole = '', fraction = ''] = decimal.split('.');
  execution.spend(OPERAND_STEPS + DIGIT_STEPS * (text.length + DECIMALS));
  const digits = BigInt(whole + fraction);
  if (digits === 0n) return ZERO;
  const power = Number(powerText) - fraction.length;
  if (Math.abs(power) > POWER_MAX) return undefined;
  execution.spend(DIGIT_STEPS * Math.abs(power));
  const value = fromDecimal(digits, power);
  return value === 'infinite' || value === ZERO ? undefined : value;
}

/** The sum to 17 decimals, without trailing zeros. Undefined unless it is finite. */
export function formatSum(a: LongDouble, b: LongDouble): ByteString | undefined {
  if (a === 'infinite' || b === 'infinite') return undefined;
  const scale = Math.min(a.exponent, b.exponent);
  const aligned = ({ mantissa, exponent }: Finite) => mantissa << BigInt(exponent - scale);
  const sum = nearest(aligned(a) + aligned(b), scale);
  if (sum === 'infinite') return undefined;
  const units = shiftRounding(sum.mantissa * 10n ** BigInt(DECIMALS), -sum.exponent);
  const digits = String(magnitude(units)).padStart(DECIMALS + 1, '0');
  const fraction = `.${digits.slice(-DECIMALS)}`.replace(/\.?0*$/, '');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -DECIMALS)}${fraction}`;
}
