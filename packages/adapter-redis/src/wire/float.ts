import type { ByteString } from '@lockstep/model';

// No two adjacent parts match the same characters, so a long text cannot cause backtracking.
const DECIMAL = /^[+-]?(\d+(\.\d*)?([eE][+-]?\d+)?|\.\d+([eE][+-]?\d+)?|inf(inity)?)$/i;

/** Parses a number as Redis does, without spaces or NaN. Returns undefined for anything else. */
export function parseFloatStrict(text: ByteString): number | undefined {
  return parseDecimal(text) ?? hexadecimalDouble(text);
}

/** The same without hexadecimal numbers. */
export function parseDecimal(text: ByteString): number | undefined {
  if (!DECIMAL.test(text)) return undefined;
  const lower = text.toLowerCase();
  if (lower.includes('inf')) {
    return lower.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  }
  return Number(text);
}

const HEXADECIMAL = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
/** More than any mantissa holds. */
const HEX_DIGITS_MAX = 18;

/** `sign * integer * 2 ** exponent`, the integer as a literal with `0x`. */
export interface Hexadecimal {
  readonly sign: 1 | -1;
  readonly integer: string;
  readonly exponent: number;
}

/** The parts of a number such as `0x1.8p3`; undefined for any other text. */
export function splitHexadecimal(text: ByteString): Hexadecimal | undefined {
  const match = HEXADECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole, fraction = '', power = '0'] = match;
  const digits = (whole + fraction).replace(/^0+/, '');
  const rest = digits.slice(HEX_DIGITS_MAX);
  return {
    sign: sign === '-' ? -1 : 1,
    // Sticky digit: it records any cut-off digits, so that a near tie is not rounded as a tie.
    integer: `0x${digits.slice(0, HEX_DIGITS_MAX)}${/[^0]/.test(rest) ? 1 : 0}`,
    exponent: Number(power) + 4 * (rest.length - fraction.length - 1),
  };
}

const EXPONENT_BIAS = 1023;
const double = new DataView(new ArrayBuffer(8));

/** Built from bits, because `**` need not be exact. */
function powerOfTwo(exponent: number): number {
  double.setUint16(0, (exponent + EXPONENT_BIAS) << 4);
  return double.getFloat64(0);
}

/** Undefined if malformed or out of range. Below 2^-1022, more than 53 bits are rounded twice. */
function hexadecimalDouble(text: ByteString): number | undefined {
  const parts = splitHexadecimal(text);
  if (parts === undefined) return undefined;
  const integer = parts.sign * Number(parts.integer);
  if (integer === 0) return integer;
  const half = Math.trunc(parts.exponent / 2);
  if (Math.abs(half) >= EXPONENT_BIAS - 1) return undefined;
  const value = integer * powerOfTwo(half) * powerOfTwo(parts.exponent - half);
  return value !== 0 && Number.isFinite(value) ? value : undefined;
}

/** The shortest digits that read back the same, never with an exponent. */
export function formatFloat(value: number): ByteString {
  const text = String(value);
  const match = /^(-?)(\d)(?:\.(\d+))?e([+-]\d+)$/.exec(text);
  if (match === null) return text;
  const [, sign, lead, fraction = '', exponentText] = match;
  const exponent = Number(exponentText);
  const digits = lead + fraction;
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${digits}`;
  return `${sign}${digits.padEnd(exponent + 1, '0')}`;
}
