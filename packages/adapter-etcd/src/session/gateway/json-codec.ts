import { ENUMS, type FieldRow, MESSAGES } from '../../gen/schema.ts';
import { JsonFormatError, numberText } from './json-text.ts';

/**
 * The proto3 JSON mapping as etcd's gateway speaks it: names as in the proto files, bytes in
 * base64, 64-bit integers as strings, enums by name, fields of zero value left out.
 */

type Message = Record<string, unknown>;
type JsonObject = Record<string, unknown>;

/** A message as a JSON value, fields in the order of the proto file. */
export function toJson(type: string, message: object): JsonObject {
  const json: JsonObject = {};
  for (const field of MESSAGES[type]!) {
    const [name, key, fieldType, flags] = field;
    const value = (message as Message)[key];
    if (value === undefined) continue;
    if (flags.includes('r')) {
      const values = value as readonly unknown[];
      if (values.length > 0) json[name] = values.map((one) => valueToJson(fieldType, one));
    } else if (fieldType in MESSAGES || !isZero(value)) {
      json[name] = valueToJson(fieldType, value);
    }
  }
  return json;
}

function isZero(value: unknown): boolean {
  if (value instanceof Uint8Array) return value.length === 0;
  return value === 0 || value === 0n || value === '' || value === false;
}

function valueToJson(type: string, value: unknown): unknown {
  if (type in MESSAGES) return toJson(type, value as object);
  if (type in ENUMS) return enumName(type, value as number);
  switch (type) {
    case 'bytes':
      return Buffer.from(value as Uint8Array).toString('base64');
    case 'int64':
    case 'uint64':
      return String(value);
    default:
      return value;
  }
}

function enumName(type: string, value: number): string | number {
  for (const [name, number] of Object.entries(ENUMS[type]!)) if (number === value) return name;
  return value;
}

/** Only transactions nest. gRPC requests have the same limit. */
const LEVELS_MAX = 100;

/** Decodes a JSON value as a message, ignoring unknown fields. Throws JsonFormatError. */
export function fromJson(type: string, json: unknown, levels = LEVELS_MAX): Message {
  if (levels === 0)
    throw new JsonFormatError(`${type} is nested more than ${LEVELS_MAX} levels deep`);
  if (
    typeof json !== 'object' ||
    json === null ||
    Array.isArray(json) ||
    numberText(json) !== undefined
  ) {
    throw new JsonFormatError(`${type} must be an object`);
  }
  const message: Message = {};
  let chosen: string | undefined;
  for (const field of MESSAGES[type]!) {
    const [name, key, , flags] = field;
    const given = (json as JsonObject)[name] ?? (json as JsonObject)[key] ?? undefined;
    if (given !== undefined && flags.includes('o')) {
      // No message has two oneofs. Silently dropping one member would lose a request.
      if (chosen !== undefined)
        throw new JsonFormatError(`${chosen} and ${name} exclude each other`);
      chosen = name;
    }
    const value = given === undefined ? undefined : read(field, given, levels - 1);
    message[key] = value ?? absent(field);
  }
  return message;
}

function absent([, , type, flags]: FieldRow): unknown {
  if (flags.includes('r')) return [];
  if (flags.includes('o') || type in MESSAGES) return undefined;
  switch (type) {
    case 'bytes':
      return Buffer.alloc(0);
    case 'string':
      return '';
    case 'bool':
      return false;
    case 'int64':
    case 'uint64':
      return flags.includes('n') ? 0 : 0n;
    default:
      return 0;
  }
}

function read(field: FieldRow, given: unknown, levels: number): unknown {
  if (!field[3].includes('r')) return readValue(field, given, levels);
  if (!Array.isArray(given)) throw new JsonFormatError(`${field[0]} must be an array`);
  return given.map((one) => readValue(field, one, levels)).filter((one) => one !== undefined);
}

function readValue(field: FieldRow, given: unknown, levels: number): unknown {
  const [name, , type, flags] = field;
  if (type in MESSAGES) return fromJson(type, given, levels);
  if (type in ENUMS) return readEnum(name, type, given);
  switch (type) {
    case 'bytes':
      return readBytes(name, given);
    case 'string':
      return expectType(name, given, 'string');
    case 'bool':
      return expectType(name, given, 'boolean');
    default:
      return readInteger(name, type, given, flags.includes('n') || type === 'uint32');
  }
}

function expectType(name: string, given: unknown, type: 'string' | 'boolean'): unknown {
  if (typeof given !== type) throw new JsonFormatError(`${name} must be a ${type}`);
  return given;
}

const NO_BASE64 = /[^A-Za-z0-9+/_-]/;

/** Accepts padded or not. One regular expression could overflow the stack on long text. */
function isBase64(text: string): boolean {
  const end = text.indexOf('=');
  const digits = end < 0 ? text : text.slice(0, end);
  const over = digits.length % 4;
  const isPadded = over > 1 && text.slice(end) === '='.repeat(4 - over);
  return over !== 1 && (end < 0 || isPadded) && !NO_BASE64.test(digits);
}

/** Go's decoder skips line breaks, which `base64` and MIME encoders insert. */
function readBytes(name: string, given: unknown): Buffer {
  const text = typeof given === 'string' ? given.replace(/[\r\n]/g, '') : undefined;
  if (text === undefined || !isBase64(text)) {
    throw new JsonFormatError(`${name}: illegal base64 data`);
  }
  return Buffer.from(text, 'base64');
}

/** Undefined for an unknown name, which etcd ignores like an unknown field. */
function readEnum(name: string, type: string, given: unknown): number | undefined {
  if (typeof given !== 'string') return Number(readInteger(name, 'int32', given, true));
  const names = ENUMS[type]!;
  // `hasOwn` keeps names like `constructor` from matching.
  return Object.hasOwn(names, given) ? names[given] : undefined;
}

const LIMITS = {
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
} as const;

/** Bounded, because BigInt takes a second for a million digits. */
const NUMBER = /^(-?)(\d{1,400})(?:\.(\d{1,400}))?(?:[eE]([+-]?\d{1,9}))?$/;
/** More zeros than this put any digit out of range. */
const ZEROS_MAX = 20;

/** The exact value of a number in any JSON notation (`10`, `10.0`, `1e1`), if it is an integer. */
function integerOf(text: string): bigint | undefined {
  const [, sign, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const digits = whole + fraction;
  const zeros = Number(exponent) - fraction.length;
  if (zeros >= 0) return BigInt(sign + digits + '0'.repeat(Math.min(zeros, ZEROS_MAX)));
  return /^0*$/.test(digits.slice(zeros)) ? BigInt(`${sign}0${digits.slice(0, zeros)}`) : undefined;
}

/** An object cannot be turned into text safely: `{"toString": 1}` throws. */
function shown(given: unknown): string {
  const text = numberText(given) ?? (typeof given === 'object' ? 'an object' : String(given));
  return text.slice(0, 100);
}

/** Integers come as JSON numbers or as decimal strings. */
function readInteger(
  name: string,
  type: string,
  given: unknown,
  asNumber: boolean,
): number | bigint {
  const value = integerOf(typeof given === 'string' ? given : (numberText(given) ?? ''));
  if (value === undefined) throw new JsonFormatError(`${name}: ${shown(given)} is not an integer`);
  const [min, max] = LIMITS[type as keyof typeof LIMITS];
  if (value < min || value > max)
    throw new JsonFormatError(`${name}: ${shown(given)} is out of range`);
  if (!asNumber) return value;
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(value)));
}
